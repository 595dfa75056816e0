#!/usr/bin/env bash
# Prints the Homebrew formula for the programs in a directory: formula.sh DIRECTORY VERSION.
set -euo pipefail
cd "$1"
home=https://github.com/muster-project/muster

cat <<END
class Muster < Formula
  desc "Kubernetes on plain Linux machines, over SSH"
  homepage "$home"
  version "$2"
  license "Apache-2.0"
END
for system in macos:darwin linux:linux; do
  printf '\n  on_%s do\n' "${system%:*}"
  for cpu in arm:arm64 intel:amd64; do
    program=muster-${system#*:}-${cpu#*:}
    sum=$(sha256sum "$program")
    cat <<END
    on_${cpu%:*} do
      url "$home/releases/download/v$2/$program"
      sha256 "${sum%% *}"
    end
END
  done
  echo '  end'
done
cat <<'END'

  def install
    bin.install Dir["muster-*"].first => "muster"
    chmod 0555, bin/"muster"
    generate_completions_from_executable(bin/"muster", "completion")
  end

  test do
    assert_match version.to_s, shell_output("#{bin}/muster version")
  end
end
END
