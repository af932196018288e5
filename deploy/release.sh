#!/usr/bin/env bash
# Builds the files of a release from the current commit. It publishes nothing: docs/CONTRIBUTING.md describes that step.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

usage() {
  cat <<'END'
usage: deploy/release.sh [DIRECTORY]

Builds the Linux archive, the Debian package, the two npm packages, the Helm chart, and the three jars with their POMs from the
current commit, and lists their checksums in SHA256SUMS. The first two hold the Node.js that runs this script.
DIRECTORY has to be new or empty; the default is dist/release/VERSION-COMMIT.
The script needs Linux, git, Node.js, a JDK, Maven, Helm and dpkg-deb. It runs no tests, and publishes nothing.
END
}

case "$#:${1:-}" in
  1:--help | 1:-h)
    usage
    exit 0
    ;;
  0: | 1:[!-]*) ;;
  *)
    echo "expected at most one directory, but got: $*" >&2
    usage >&2
    exit 2
    ;;
esac

need_node
for tool in git javac mvn helm dpkg-deb sha256sum; do
  command -v $tool >/dev/null || fail "no '$tool' on the PATH: install it, then run this again"
done
[ -e "$root/.git" ] || fail "$root is not a git clone, and a release is built from a commit"
changes=$(git -C "$root" status --porcelain --untracked-files=no)
[ -z "$changes" ] || fail "the release would lack these uncommitted changes; commit or stash them:"$'\n'"$changes"

commit=$(git -C "$root" rev-parse --short=8 HEAD)
version=$(cd "$root" && node -p 'require("./package.json").version')
target=$(realpath -m "${1:-$root/dist/release/$version-$commit}")
mkdir -p "$target" || fail "cannot create the directory $target"
[ -z "$(ls -A "$target")" ] || fail "$target is not empty: remove it, or name another directory"

# The build runs in a fresh copy of the commit, so that no untracked file and no stale output gets into the release.
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
files=$scratch/files
mkdir "$scratch/source" "$files"
git -C "$root" archive "$commit" | tar -x -C "$scratch/source"
cd "$scratch/source"

# take FILE [NAME]: adds a built file to the release. Helm and Maven name their files after versions of their own.
take() {
  [ -e "$1" ] || fail "the build did not write $1: Chart.yaml and every pom.xml need the version $version of package.json"
  cp "$1" "$files/${2:-}"
}

# take_module FOLDER ARTIFACT: adds a jar, and the POM that a Maven repository needs beside it.
take_module() {
  take "dist/java/$2-$version.jar"
  take "$1/pom.xml" "$2-$version.pom"
}

step 'pack the chart' helm package deploy/kubernetes --destination dist/chart >/dev/null
# Helm gives the chart the same file name as npm gives the package.
take "dist/chart/pollux-$version.tgz" "pollux-chart-$version.tgz"

step 'build the jars' mvn --quiet --batch-mode -f src/sdk/java/pom.xml '-P!tests' package >&2
take src/sdk/java/pom.xml "pollux-rocketmq-parent-$version.pom"
take_module src/sdk/java/client pollux-rocketmq
take_module src/sdk/java/spring pollux-rocketmq-spring-boot-starter
take_module src/plug-in pollux-rocketmq-broker

step 'install npm packages' npm ci --include=dev --ignore-scripts --loglevel=error >&2
# The script `prepare` builds both packages, so it has to run even if the user's npm ignores scripts.
step 'build the package' npm pack --ignore-scripts=false --loglevel=error --pack-destination "$files" >&2
step 'pack the package for clients' npm pack ./dist/client --loglevel=error --pack-destination "$files" >&2
step 'build the Linux archive and the Debian package' deploy/linux/build.sh "$files/pollux-$version.tgz" "$files"

cd "$files"
sha256sum pollux* >SHA256SUMS
cp -- * "$target"
cat SHA256SUMS
say "pollux $version, built from commit $commit, is in $target"
