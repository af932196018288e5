#!/usr/bin/env bash
# Tries the brokers' plug-in on one release of RocketMQ, and says whether it may be accepted.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$root"

usage() {
  cat <<'END'
usage: deploy/qualify-rocketmq.sh RELEASE [MINUTES]

Runs the plug-in's tests on real brokers of RELEASE, such as 5.6.0, and then a random search for lost messages, for MINUTES
minutes (10 by default). The tests take about 12 minutes more.

Run it as root, after 'npm ci', on a Linux machine that does nothing else. It needs a JDK, Maven, iproute2 and nftables.
Maven fetches org.apache.rocketmq:rocketmq-broker of that version; for a build of your own, run 'mvn install' in it first.
END
}

refuse() {
  printf '%s\n' "$1" >&2
  usage >&2
  exit 2
}

case ${1:-} in --help | -h) usage && exit 0 ;; esac
release=${1:-}
minutes=${2:-10}
[[ $release =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || refuse "name a release such as 5.6.0, and not '$release'"
[[ $minutes =~ ^[1-9][0-9]{0,2}$ && $# -le 2 ]] || refuse "name the minutes of the search as one whole number, and not '${*:2}'"
[ "$(id -u)" = 0 ] || refuse 'the tests make network namespaces, so they need root'
for tool in javac mvn ip nft; do command -v "$tool" >/dev/null || refuse "there is no $tool on the PATH"; done
[ -d node_modules ] || refuse "run 'npm ci' first"

export INTEROP_ROCKETMQ=$release SOAK_RELEASE=$release SOAK_MINUTES=$minutes SOAK_SEED=${SOAK_SEED:-$RANDOM}
plug_in=test/interop/rocketmq/plug-in
output=$(mktemp)
trap 'rm -f "$output"' EXIT

# step NAME ARGUMENTS...: a test that the machine cannot run is skipped, and a skipped test qualifies nothing.
step() {
  say "$1 ..."
  if node dist/test/run.js --serial "${@:2}" 2>&1 | tee "$output" && tail -n 3 "$output" | grep -Eq '^[1-9][0-9]* passed, 0 failed in'; then return; fi
  say "RocketMQ $release is NOT qualified: the step '$1' has failed, or could not run."
  exit 1
}

npm run -s build
step 'every kind of message through two failovers' "$plug_in/releases.real.test.ts"
step "the manual's ACL commands" "$plug_in/../rights.real.test.ts"
step 'the known ways to lose messages' --run all "$plug_in/losses.real.test.ts"
step 'timers' --name 'newest:' "$plug_in/timers.real.test.ts"
step 'consumer offsets' "$plug_in/offsets.real.test.ts"
step "a random search with the seed $SOAK_SEED" --name chosen test/interop/soak/one-set/one-set.real.test.ts
say "RocketMQ $release has passed. If the plug-in refuses that release, add this line to each broker.conf: polluxAcceptRelease=$release"
