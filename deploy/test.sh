#!/usr/bin/env bash
# Installs what is missing, then checks, builds and tests. Works twice in a row and from a clean clone.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$root"

usage() {
  cat <<'END'
usage: deploy/test.sh [--all [--both-servers]]

  without an option  the checks, the unit tests, and each promise with real processes: a node, the master and an IDC are
                     lost under traffic, and an unmodified client of Redis Sentinel writes on. 5 to 15 minutes on two
                     cores. Installs npm packages and Debian's redis-server, openssl, iproute2, nftables and chromium.
  --all              everything, as continuous integration does: more random cases, every test with real processes,
                     faults, benchmarks, and clients and brokers of other people at both listeners. About an hour.
                     Installs also strace, systemd, libfaketime, python3-redis, a JDK and Maven. Unpacks Valkey 8
                     from Debian's backports into a temporary folder, unless VALKEY_SERVER names one.
                     Most real tests about servers run on one of both servers; the commit decides on which.
  --both-servers     runs each of them on Redis and on Valkey.

Each run says which step it is at, and ends with 'everything passed', or with what failed and status 1.
END
}

all=false
half_of_redis=(--half 1)
half_of_valkey=(--half 2)
case "$#:$*" in
  0:) ;;
  1:--all) all=true ;;
  '2:--all --both-servers') all=true half_of_redis=() half_of_valkey=() ;;
  1:--help | 1:-h)
    usage
    exit 0
    ;;
  *)
    usage >&2
    exit 2
    ;;
esac

# next NAME COMMAND...: one of the counted steps.
steps=3
step_at=0
next() {
  local name=$1
  shift
  step_at=$((step_at + 1))
  step "step $step_at of $steps, $name" "$@"
}

compile() { npm run -s build; }
checks() { npm run -s check:style && npm run -s check:imports && npm run -s check:unused; }

# The compiler checks the types. It keeps one core busy, and so does each of the checks.
compile_and_check() {
  local status=0
  compile &
  local compiler=$!
  checks || status=$?
  wait "$compiler" || status=$?
  return "$status"
}

tests() { node --enable-source-maps dist/test/run.js "$@"; }

# What cannot be tried on this machine is said, and fails where it has to be possible.
interop() {
  local status=0
  node dist/test/interop/run.js "$@" || status=$?
  [ "$status" = 0 ] || [ "$status" = 3 ]
}

on_valkey() {
  local -x REDIS_SERVER=$VALKEY_SERVER
  tests unit --with-servers && tests real --with-servers "${half_of_valkey[@]}"
}

need_node
need_packages
need_redis
need_tool openssl openssl
need_tool ip iproute2
need_tool nft nftables
need_tool chromium chromium
if ! $all; then
  next 'build, style, imports, unused code' compile_and_check
  next 'unit tests' tests unit --short
  next 'each promise with real processes' tests real --short
  say "everything passed; 'deploy/test.sh --all' tries everything else"
  exit 0
fi

steps=7
need_tool strace strace
need_tool systemd-analyze systemd
need_file '/usr/lib/*/faketime/libfaketime.so.1' libfaketime
need_file '/usr/lib/python3/dist-packages/redis/__init__.py' python3-redis
need_tool javac default-jdk-headless
need_tool mvn maven
if [ -z "${VALKEY_SERVER:-}" ]; then
  unpacked=$(mktemp -d)
  trap 'rm -rf "$unpacked"' EXIT
  chmod 755 "$unpacked"
  step 'unpack Valkey 8' unpack_valkey "$unpacked"
  VALKEY_SERVER=$unpacked/usr/bin/valkey-server
fi
next 'build, style, imports, unused code' compile_and_check
next 'API pages' npm run -s docs:api
next 'unit tests' tests unit
next 'tests with real processes' tests real "${half_of_redis[@]}"
next 'tests about servers on Valkey' on_valkey
next 'clients at the Sentinel listener' interop sentinel
next 'brokers and clients at the RocketMQ listener' interop rocketmq --ci
say 'everything passed'
