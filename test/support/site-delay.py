"""Delays the IP packets of a TUN device, and keeps their order. It is Python because Node.js has no ioctl.

The argument names the device. Each line of standard input sets the delay: its mean and its jitter, in milliseconds.
"""
import collections
import fcntl
import os
import random
import select
import struct
import sys
import time

TUNSETIFF = 0x400454CA
TUNSETOFFLOAD = 0x400454D0
IFF_TUN = 0x0001
IFF_NO_PI = 0x1000
IFF_VNET_HDR = 0x4000
TUN_F_CSUM = 0x01
TUN_F_TSO4 = 0x02
# The largest IP packet, and room for the header that describes its segmentation.
READ_BYTES = 65536 + 64
# Further packets are dropped, as by a router whose buffer is full.
MOST_PACKETS = 20000

device = os.open("/dev/net/tun", os.O_RDWR)
fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", sys.argv[1].encode(), IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
# With segmentation offload, bulk traffic passes in packets of up to 64 KB instead of 1,500 bytes, which saves processor time.
fcntl.ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
print("ready", flush=True)

control = sys.stdin.fileno()
held = collections.deque()
mean_ms = 0.0
jitter_ms = 0.0
while True:
    timeout = max(0.0, held[0][0] - time.monotonic()) if held else None
    readable, _, _ = select.select([device, control], [], [], timeout)
    if control in readable:
        lines = os.read(control, READ_BYTES).splitlines()
        if not lines:
            break
        mean_ms, jitter_ms = map(float, lines[-1].split())
    if device in readable:
        packet = os.read(device, READ_BYTES)
        if len(held) < MOST_PACKETS:
            delay_ms = mean_ms + random.uniform(-jitter_ms, jitter_ms)
            held.append((time.monotonic() + delay_ms / 1000, packet))
    while held and held[0][0] <= time.monotonic():
        os.write(device, held.popleft()[1])
