# The release workflow fills in VERSION and SHA256 and puts this into the tap.
class SynapseGit < Formula
  desc "Guard for Git repositories that coding agents work in"
  homepage "https://pypi.org/project/synapse-git/"
  url "https://files.pythonhosted.org/packages/source/s/synapse-git/synapse_git-VERSION.tar.gz"
  sha256 "SHA256"
  license "Apache-2.0"

  depends_on "cryptography"
  depends_on "pygit2"
  # Homebrew builds those two for its two newest Pythons only. Check them before each release.
  depends_on "python@3.15"

  # The extension module of watchfiles is a dylib whose header has no room for the longer ID that Homebrew would write.
  preserve_rpath

  def install
    system "python3.15", "-m", "venv", "--system-site-packages", libexec
    system libexec/"bin/python", "-m", "pip", "install", buildpath
    # Hooks that earlier releases installed name a file in this directory. Keep a link for each former Python.
    %w[python3.13 python3.14].each { |former| (libexec/"lib").install_symlink "python3.15" => former }
    # Git hooks remember the interpreter, so it goes by the path that stays the same over upgrades.
    %w[synapse-git git-synapse].each do |name|
      (bin/name).write "#!/bin/sh\nexec '#{opt_libexec}/bin/python' -I -m synapse_git \"$@\"\n"
      chmod 0755, bin/name
    end
    program = libexec/"bin/synapse-git"
    generate_completions_from_executable(program, "completion", shells: [:bash, :zsh, :fish])
    (man1/"synapse-git.1").write Utils.safe_popen_read(program, "help", "--man")
    man1.install_symlink "synapse-git.1" => "git-synapse.1"
  end

  test do
    system bin/"synapse-git", "demo"
  end
end
