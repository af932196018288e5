#!/usr/bin/env bash
# Installs what is missing, then builds, checks and tests. Works twice in a row and from a clean clone.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
cd "$root"

usage() {
  cat <<'END'
usage: deploy/test.sh [--all] [--long [PART...]]

  without an option  Run it before each commit: the source's types, style, the quick unit tests, and a real tier that loses a
                     node, its master and an IDC under traffic. It needs Node.js and redis-server, and no root. At its end it
                     says what only --all runs, and names the tests that this machine cannot run.
  --all              What continuous integration runs, up to 70 minutes, as root on Debian 12: each promise of the README with
                     real processes, and with third-party clients and brokers. Installs chromium, strace, tcpdump, systemd,
                     libfaketime, python3-redis, a JDK and Maven. Fetches Prometheus, Alertmanager, HAProxy, Helm, SeaweedFS and Valkey 8
                     into a temporary folder, unless they are on the PATH and VALKEY_SERVER names a server.
  --long [PART...]   What --all leaves out: the named parts, or all of them. Most take less than 45 minutes.
                     Run all parts before a release, and a part after a change to what it covers:

    planted-bugs     The simulations have to find each bug planted in a copy of the code.
                     After a change to src/core or test/simulation. It only computes, so it runs beside the other parts,
                     at low priority; it then takes over two hours.
    simulations      The simulations with all their seeds, and every kept scenario. After a change to src/core.
    faults           The rest of the fault table and of the Sentinel clients' faults; what-if; linearizability; disks.
                     After a change to consensus, detection, failover, the disk log or the Sentinel listener.
    operations       More cases of adoption, planned work, drills, backups, alerts and misconfiguration on real servers,
                     nodes that are replaced or recovered, the data of every release, TLS, the installations from git and on
                     three hosts, the chart at an API server, and the files of a release.
                     After a change to src/redis, src/cli, src/main, the package or deploy/release.sh.
    limits           A tier at its stated limits, and every benchmark with tiny sizes.
                     After a change to a limit, to snapshots, to registrations or to test/bench.
    both-servers     The tests and faults about servers, on Valkey. After a change to src/redis.
    rocketmq         The slow rows with real brokers: outages, restore, rotation, migration, older releases, Spring Boot, gRPC.
                     After a change to src/rocketmq, src/core/failover/rocketmq, the Java code or the migration page.
    nearness         Real RocketMQ producers and consumers in two IDCs, through rules, faults, pauses and drills.
                     After a change to src/governance, src/core/routing or the Java library.
    governance       Every alert to owners, the search for messages, rate limits and services on real Redis and RocketMQ;
                     twenty minutes of traffic that must raise no alert.
                     After a change to src/governance or deploy/observe.
    topics           The SDK and the gateway on real Redis, RocketMQ and Kafka, and topics that move between them.
                     Also the archive under faults. After a change to src/sdk, src/gateway, src/archive or src/governance.
    soak             Random faults and operators' actions under stock clients, for 90 minutes: alerts, lost messages, and the nodes' memory.
                     Also grey faults of Redis groups, and forty minutes of heavy load that must cause no page and no failover.
                     After a change to alerts, failover or drills.
    kubernetes       The Helm chart under real kubelets, by its guide: changed values, drains, lost volumes and zones, an upgrade.
                     Needs cgroups of version 1, and the machine for itself. After a change to the chart, the image or that guide.
    tools            The API pages, and the tests of developers' commands: test runner, simulator, benchmarks, import rules.
                     After a change to one of them, or to what the package exports.

  --all --both-servers is the same as --all --long both-servers.

'npm test -- FILE' runs one test file of any kind.

A run goes on after a failed step. It ends with the time of each step and 'everything passed', or with the failed steps
and status 1. The longer runs also list their slowest test files.
END
}

known_parts=(planted-bugs simulations faults operations limits both-servers rocketmq nearness governance topics soak kubernetes tools)

refuse() {
  printf '%s\n' "$1" >&2
  usage >&2
  exit 2
}

# has WORD LIST...
has() {
  local word=$1 other
  shift
  for other in "$@"; do [ "$other" != "$word" ] || return 0; done
  return 1
}

all=false
long=false
named=()
for word in "$@"; do
  case $word in
    --help | -h)
      usage
      exit 0
      ;;
    --all) all=true ;;
    --long) long=true ;;
    --both-servers) named+=(both-servers) ;;
    -*) refuse "there is no option $word" ;;
    *)
      has "$word" "${known_parts[@]}" || refuse "there is no part $word"
      $long || refuse "a part is named after --long: --long $word"
      named+=("$word")
      ;;
  esac
done
if $long && [ ${#named[@]} = 0 ]; then named=("${known_parts[@]}"); fi
short=true
if $all || [ ${#named[@]} != 0 ]; then short=false; fi

scratch=$(mktemp -d)
# Some tests start the unpacked server as another user.
chmod 755 "$scratch"
touch "$scratch/times" "$scratch/failed" "$scratch/printed"
background=()
clean_up() {
  local job
  for job in "${background[@]}"; do kill -- "-$job" 2>/dev/null || true; done
  rm -rf "$scratch"
}
trap clean_up EXIT

# The status of a step that this machine cannot run whole.
left_out=77

# What a failed step said about its failure. The run repeats it at its end, because a log of CI is often cut to its tail.
failure_lines() {
  { grep -A5 '^FAILED: ' "$1" || grep -E -A2 ': red |FAILED|NOT CAUGHT|error TS|━━' "$1" || tail -n 20 "$1"; } | cut -c1-400 | sed -n 1,30p
}

# try NAME COMMAND...: a step whose failure is noted for the end, so that one run shows everything that is wrong.
try() {
  local name=$1 began=$SECONDS verdict=passed
  shift
  say "$name ..."
  local output
  output=$(mktemp -p "$scratch")
  { "$@" 2>&1 | tee "$output"; } || if [ $? = $left_out ]; then verdict='LEFT OUT'; else verdict=FAILED; fi
  if [ "$verdict" = FAILED ]; then
    echo "$name" >>"$scratch/failed"
    { echo "--- $name" && failure_lines "$output"; } >>"$scratch/failures"
  fi
  say "$name: $verdict in $((SECONDS - began)) s"
  printf '%6d s  %-8s  %s\n' "$((SECONDS - began))" "$verdict" "$name" >>"$scratch/times"
}

# in_background NICENESS FUNCTION: for steps that only compute. At the lowest priority, 19, they use the time in which real tests wait.
in_background() {
  local niceness=$1
  shift
  say "in the background: $1; its output follows at the end"
  # A process group of its own, so that clean_up reaches its children.
  set -m
  (renice -n "$niceness" -p $BASHPID >/dev/null && "$1") </dev/null >"$scratch/$1.log" 2>&1 &
  set +m
  background+=($!)
}

await_background() {
  [ ${#background[@]} != 0 ] || return 0
  say 'waiting for the steps in the background'
  local job
  for job in "${background[@]}"; do wait "$job" || echo 'a step in the background' >>"$scratch/failed"; done
  background=()
  cat "$scratch"/*.log
  rm "$scratch"/*.log
}

tests() { node dist/test/run.js "$@" | tee -a "$scratch/printed"; }

on_valkey() { REDIS_SERVER=$VALKEY_SERVER "$@"; }

# A package in dist/node_modules hides the project's own from all built code.
with_kafka_library_2() {
  local status=0
  [ "$(node -p 'parseInt(process.versions.node)')" -ge 22 ] || { echo 'it needs Node 22.22 or newer' && return $left_out; }
  npm install --prefix dist --no-save @platformatic/kafka@2 && "$@" || status=$?
  rm -rf dist/node_modules
  return $status
}

# Tests that read the declarations wait for the same lock (test/support/declarations.ts).
source_types() { try 'types of the source' flock tsconfig.json npm run -s tsc -- src src/console; }

# The rule against import cycles reads every dependency, so the short run leaves it to --all.
quick_checks() {
  source_types
  try 'style' npm run -s check:style -- --skip=project
}

slow_checks() {
  try 'types of the tests' npm run -s tsc
  try 'style' npm run -s check:style
  try 'imports' npm run -s check:imports
  try 'unused code' npm run -s check:unused
}

computing_tests() { try 'the core, and simulations with few seeds' tests --run all --group computing --serial; }

# The real tier mostly waits, so the steps that only compute run beside it.
run_short() {
  in_background 10 quick_checks
  in_background 19 short_computing_tests
  try 'a real tier under faults' tests --run short --group real
  try 'quick unit tests' tests --run short --group unit
}

short_computing_tests() { try 'quick unit tests of the core' tests --run short --group computing; }

sum_up_short_run() {
  awk '
    /^[0-9]+ passed, [0-9]+ failed in / { passed += $1; failed += $3; files += $6 }
    /^skipped: [0-9]+ of the files; .* --all$/ { others += $2 }
    END {
      printf "\n%d tests passed and %d failed, in %d files.\n", passed, failed, files
      printf "Only deploy/test.sh --all runs the other checks, and %d more files:\n", others
    }' "$scratch/printed"
  cat <<'END'
  - the types of the tests, the import rules, and the search for unused code
  - the slower unit tests, such as those with processes, sockets, random cases or simulated tiers
  - the other tests on real nodes: faults, the console, Sentinel clients, Valkey, RocketMQ and Kafka
'npm test -- FOLDER' runs all tests of the folder that you have changed. --help describes --long.

END
}

run_all() {
  in_background 0 source_types
  try 'unit tests' tests --run all --group unit
  await_background
  # Only now, because the unit tests leave no idle time.
  in_background 19 slow_checks
  in_background 19 computing_tests
  try 'tests with real processes' tests --run all --group real test/real
  try 'faults' tests --run all --group real test/faults
  try 'Valkey' on_valkey tests --run all-on-valkey
  try 'Sentinel clients' tests --run all --group real test/interop/sentinel
  try 'RocketMQ brokers and clients' tests --run all --group real test/interop/rocketmq
  try 'governance' tests --run all --group real test/interop/governance
  try 'Kafka, and moves between kinds of broker' tests --run all --group real test/interop/topics
  try 'random faults under stock clients' tests --run all --group real test/interop/soak
}

# One process would compute for nearly an hour.
mutants_in_two_shards() {
  local status=0
  node dist/test/simulation/mutants/run.js --shard 1/2 &
  node dist/test/simulation/mutants/run.js --shard 2/2 || status=$?
  wait $! || status=$?
  return $status
}

planted-bugs() {
  try 'planted-bugs: in simulated tiers' mutants_in_two_shards
  try 'planted-bugs: in scenarios and broker sets' tests --run planted-bugs --serial
}

run_part() {
  case $1 in
    simulations) try 'simulations' tests --run simulations ;;
    faults) try 'faults' tests --run faults ;;
    operations) try 'operations' tests --run operations ;;
    limits) try 'limits' tests --run limits ;;
    both-servers)
      try 'both-servers: test files' on_valkey tests --run both-servers
      # Faults of nodes and networks do not depend on the server.
      try 'both-servers: faults' on_valkey tests --run faults \
        --name '^(servers|settings|identities|restarts|links|users|files)/' test/faults/faults.real.test.ts
      ;;
    rocketmq) try 'rocketmq' tests --run rocketmq ;;
    nearness) try 'nearness' tests --run nearness ;;
    governance) try 'governance: all cases' tests --run governance ;;
    topics)
      try 'topics' tests --run topics
      try "topics: version 2 of Kafka's library" with_kafka_library_2 tests --run topics \
        --name '^(operations|neighbours|history):' test/interop/topics/kafka/kafka.real.test.ts
      ;;
    soak) try 'soak' tests --run soak ;;
    kubernetes) try 'kubernetes' tests --run kubernetes ;;
    tools)
      try 'tools: test files' tests --run tools
      try 'tools: API pages' npm run -s docs:api
      ;;
  esac
}

need_kubernetes() {
  need_tool podman podman
  need_tool runc runc
  need_tool jq jq
  need_tool iptables iptables
  need_tool conntrack conntrack
  need_file /usr/lib/cni/ptp containernetworking-plugins
  if ! command -v containerd >/dev/null; then
    # To install the package would start its server on this machine.
    step 'unpack containerd' unpack_packages "$scratch/containerd" bookworm containerd
    PATH=$PATH:$scratch/containerd/usr/bin
  fi
  if ! type helm kube-apiserver kubelet kubectl etcd coredns >/dev/null 2>&1; then
    command -v micromamba >/dev/null || fail 'the test cluster needs Kubernetes 1.34, Helm, etcd and CoreDNS on the PATH, or micromamba to fetch them'
    step 'fetch Kubernetes' micromamba create -qy -p "$scratch/cluster" -c conda-forge kubernetes-{server,node,client}=1.34 kubernetes-helm etcd coredns
    PATH=$PATH:$scratch/cluster/bin
  fi
}

need_tools_of_longer_runs() {
  need_tool chromium chromium
  need_tool script bsdutils
  need_tool pgrep procps
  need_tool strace strace
  need_tool tcpdump tcpdump
  need_tool systemd-analyze systemd
  need_file '/usr/lib/*/faketime/libfaketime.so.1' libfaketime
  need_file '/usr/lib/python3/dist-packages/redis/__init__.py' python3-redis
  need_tool javac default-jdk-headless
  need_tool mvn maven
  # For the gateway's examples and generated clients.
  if has operations "${named[@]}" || has governance "${named[@]}"; then need_tool go golang-go; fi
  # For the minimal Debian in which the files of a release are installed.
  if has operations "${named[@]}"; then need_tool debootstrap debootstrap; fi
  if has operations "${named[@]}" && ! command -v nginx >/dev/null; then
    step 'unpack nginx' unpack_packages "$scratch/nginx" bookworm nginx
    PATH=$PATH:$scratch/nginx/usr/sbin
  fi
  if has topics "${named[@]}"; then need_tool podman podman && need_tool runc runc; fi
  if has kubernetes "${named[@]}"; then need_kubernetes; fi
  if has operations "${named[@]}" && ! type helm kube-apiserver etcd >/dev/null 2>&1; then
    command -v micromamba >/dev/null || fail "the chart's tests need helm, kube-apiserver and etcd on the PATH, or micromamba to fetch them"
    step 'fetch Helm and an API server' micromamba create -qy -p "$scratch/kubernetes" -c conda-forge kubernetes-helm kubernetes-server etcd
    PATH=$PATH:$scratch/kubernetes/bin
  fi
  if ! command -v helm >/dev/null && { $all || has rocketmq "${named[@]}"; }; then
    command -v micromamba >/dev/null || fail "the tests of the chart and of a release need helm on the PATH, or micromamba to fetch it"
    step 'fetch Helm' micromamba create -qy -p "$scratch/helm" -c conda-forge kubernetes-helm
    PATH=$PATH:$scratch/helm/bin
  fi
  if ! command -v weed >/dev/null && { $all || has topics "${named[@]}"; }; then
    command -v micromamba >/dev/null || fail "the archive's tests need SeaweedFS's weed on the PATH, or micromamba to fetch it"
    step 'fetch SeaweedFS' micromamba create -qy -p "$scratch/seaweedfs" -c conda-forge seaweedfs=4.18
    PATH=$PATH:$scratch/seaweedfs/bin
  fi
  if ! command -v haproxy >/dev/null; then
    # Only its libraries are installed, because the package itself would start a server on this machine.
    need_file '/usr/lib/*/liblua5.3.so.0' liblua5.3-0
    need_file '/usr/lib/*/libopentracing-c-wrapper.so.0' libopentracing-c-wrapper0
    step 'unpack HAProxy' unpack_packages "$scratch/haproxy" bookworm haproxy
    PATH=$PATH:$scratch/haproxy/usr/sbin
  fi
  if ! command -v promtool >/dev/null || ! command -v prometheus-alertmanager >/dev/null; then
    # To install the packages would start their servers on this machine.
    step 'unpack Prometheus' unpack_packages "$scratch/prometheus" bookworm prometheus prometheus-alertmanager
    PATH=$PATH:$scratch/prometheus/usr/bin
  fi
  if [ -z "${VALKEY_SERVER:-}" ] && { $all || has both-servers "${named[@]}" || has kubernetes "${named[@]}"; }; then
    step 'unpack Valkey 8' unpack_packages "$scratch/valkey" bookworm-backports valkey-server valkey-tools
    VALKEY_SERVER=$scratch/valkey/usr/bin/valkey-server
  fi
}

need_node
need_packages
need_redis
want_tool openssl openssl
want_tool curl curl
want_tool ip iproute2
want_tool nft nftables
$short || need_tools_of_longer_runs
build

if $all; then
  run_all
elif $short; then
  run_short
fi
if has planted-bugs "${named[@]}"; then
  if [ ${#named[@]} = 1 ]; then planted-bugs; else in_background 10 planted-bugs; fi
fi
for part in "${known_parts[@]}"; do
  if has "$part" "${named[@]}"; then run_part "$part"; fi
done
await_background

if ! $short; then
  say 'the slowest test files'
  sed -n 's/^slow: //p' "$scratch/printed" | sort -rn | sed -n 1,15p >&2
fi
if grep -qE '^(repeats|LEFT OUT): ' "$scratch/printed"; then
  say 'what was repeated or left out'
  grep -E '^(repeats|LEFT OUT): ' "$scratch/printed" >&2
fi
if [ -s "$scratch/failures" ]; then
  say 'what failed'
  cat "$scratch/failures" >&2
fi
say 'the steps'
cat "$scratch/times" >&2
if $short; then sum_up_short_run >&2; fi
[ ! -s "$scratch/failed" ] || fail "$(paste -sd ';' "$scratch/failed" | sed 's/;/; /g')"
if grep -q 'LEFT OUT' "$scratch/times" || grep -q '^LEFT OUT: ' "$scratch/printed"; then
  say 'nothing failed, but tests were left out'
else
  say 'everything passed'
fi
