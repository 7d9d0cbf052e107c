"""The hashes by which Codex trusts our hooks."""

# What Codex itself wrote into its configuration when its user trusted these hooks, by event and position.
TRUSTED = {
    "pre_tool_use:0": "ece4085a36a6ff5335e172332e1d770cbb6977d6273a15a06f5e083aae6b1229",
    "post_tool_use:0": "186727a11de77cb80835304d9a7c7c9481f1335617c02d9338718867dfb4c913",
    "pre_tool_use:1": "d151a7ee82af0fd74cfda48abcf89599de36268edc80c9e7a6119eae1cece701",
    "post_tool_use:1": "eddb40843035341c54f7953dc59ddb1b34813b42cb4fa3a0c7a9481bb15faf3c",
    "session_start:0": "c4e7a8ce1b9918afa597abec3798466e55a811c9f13b017e9791d87b8bfcc777",
    "session_end:0": "8240af2a540c0de493e05f5a1c47e446fd60947f8632168e76ca2ba564d74b3b",
    "subagent_stop:0": "898d729f669a16f86d2dcf48adbfd4cc0eb6f3b46bf58f69a2de2a8367db7da1",
    "stop:0": "df8d1ac843bb7462fe31c7f6f6438c45abc7c518619ab101e5a5f5e410e97192",
    "interrupt:0": "ec28c7be778969382ee7a14a77c687a447eb0f26a63b93d51e46feba863646f4",
}
