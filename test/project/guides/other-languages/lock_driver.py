"""Runs the guide's lock by commands on stdin, and prints one line for each.

With a ttl of a minute or more, pauses are short, and a test moves the clocks. So no real time limits the test.
"""

import json, queue, sys, threading, time
from types import SimpleNamespace

import balsa_lock

options = json.loads(sys.argv[1])
offsets = {"monotonic": 0, "time": 0}
commands = queue.Queue()


class QuickEvent(threading.Event):
    def wait(self, timeout):
        return super().wait(0.02)


if options["ttl"] >= 60:
    balsa_lock.threading = SimpleNamespace(Event=QuickEvent, Thread=threading.Thread)
    balsa_lock.time = SimpleNamespace(
        monotonic=lambda: offsets["monotonic"], time=lambda: offsets["time"], sleep=lambda _: time.sleep(0.02)
    )


def report(text):
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


def read():
    for line in sys.stdin:
        command, *arguments = line.split()
        if command in offsets:
            offsets[command] += float(arguments[0])
            report("moved")
        else:
            commands.put(command)
    commands.put("end")


threading.Thread(target=read, daemon=True).start()
while commands.get() == "acquire":
    try:
        with balsa_lock.lock(**options) as (fence, check):
            report(f"held {fence}")
            while commands.get() == "check":
                check()
                report("ok")
        report("released")
    except balsa_lock.LockLost:
        report("lost")
