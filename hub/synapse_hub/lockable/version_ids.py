"""Define the ids by which an unmerged change of a file is recognised after a commit, a rebase or a squash.

Each difference between a file and its merge base has an id, which is called a "version":

    logo.png has new content       one version: the id of the new blob
    story.txt has two new hunks    two versions: a hash of each hunk

`claimed_work.versions` computes them.
"""

from synapse_hub.lockable.claim_paths import ClaimPath

type BlobId = str
type VersionId = str
type VersionsByPath = dict[ClaimPath, frozenset[VersionId]]

type Lineage = frozenset[VersionId | BlobId]
"""What a file descends from. It has the versions of the file's earlier states, and also the blob of each state.

Two changes are compared by their versions. The blobs are for a comparison with a merged file, of which the team knows
only the blob.
"""
