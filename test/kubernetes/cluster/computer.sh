#!/usr/bin/env bash
# Runs one computer of the test cluster until standard input closes: namespaces and cgroups of its own, with no program in them yet.
# Usage: computer.sh NAME HOME CGROUP...
# Each CGROUP is HIERARCHY=FOLDER, a folder that does not exist yet. The script prints "ready" once programs can enter the namespaces.
set -euo pipefail
name=$1
home=$2
cgroups=("${@:3}")

create_cgroup() {
  [ ! -d "$1" ] || return 0
  create_cgroup "$(dirname "$1")"
  mkdir "$1"
  # A new cpuset has no processors and no memory, and so accepts no process.
  local file
  for file in cpuset.cpus cpuset.mems; do
    if [ -e "$1/$file" ]; then cat "$1/../$file" >"$1/$file"; fi
  done
}

# A cgroup stays busy until the kernel has ended its last process.
remove_cgroups() {
  local entry attempt
  for entry in "${cgroups[@]}"; do
    for ((attempt = 0; attempt < 600; attempt++)); do
      if [ ! -d "${entry#*=}" ] || find "${entry#*=}" -depth -type d -delete 2>/dev/null; then break; fi
      sleep 0.2
    done
    # This succeeds only for the cluster's last computer.
    rmdir "$(dirname "${entry#*=}")" 2>/dev/null || true
  done
}

# The computer sees only its own cgroups, as if they were the roots.
hide_other_cgroups() {
  local entry
  mkdir /run/own-cgroups
  mount -t tmpfs tmpfs /run/own-cgroups
  for entry in "${cgroups[@]}"; do
    mount --bind --mkdir "${entry#*=}" "/run/own-cgroups/${entry%%=*}"
  done
  umount --lazy /sys
  mount -t sysfs -o ro sysfs /sys
  mount --move /run/own-cgroups /sys/fs/cgroup
}

# Only the settings below /proc/sys/net belong to the namespace. A kubelet does not start unless some of the others have certain
# values, so it gets plain files in their place.
protect_kernel_settings() {
  local setting
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    install -D /dev/stdin "/run/settings/${setting%=*}" <<<"${setting#*=}"
    mount --bind "/run/settings/${setting%=*}" "/proc/sys/${setting%=*}"
  done
}

# When the first process of a PID namespace ends, the kernel kills all others. To them that is a power cut.
first_process() {
  echo "$name" >/proc/sys/kernel/hostname
  mount -t tmpfs tmpfs /run
  hide_other_cgroups
  protect_kernel_settings
  mkdir -p "$home/lib" "$home/log"
  mount --bind "$home/lib" /var/lib
  mount --bind "$home/log" /var/log
  mount --make-rshared /
  ip link set lo up
  echo 1 >/proc/sys/net/ipv4/ip_forward
  echo ready
  read -r || true
}

if [ $$ = 1 ]; then
  first_process
else
  trap remove_cgroups EXIT
  for entry in "${cgroups[@]}"; do create_cgroup "${entry#*=}"; done
  (
    for entry in "${cgroups[@]}"; do echo $BASHPID >"${entry#*=}/cgroup.procs"; done
    exec unshare --net --mount --pid --uts --ipc --cgroup --fork --mount-proc bash "$0" "$@"
  )
fi
