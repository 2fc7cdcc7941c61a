"""Brings up loopback in a new network namespace, and runs a command. Usage: with_loopback.py COMMAND..."""

import fcntl
import os
import socket
import struct
import sys

if __name__ == "__main__":
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, 0x8914, struct.pack("16sh14x", b"lo", 1))  # SIOCSIFFLAGS, IFF_UP
    os.execvp(sys.argv[1], sys.argv[1:])
