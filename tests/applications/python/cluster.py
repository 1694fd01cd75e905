"""The cluster that applications.py provides to a program."""
import os

URI = os.environ["MONGODB_URI"]


def kill_leader():
    """Returns when the leader is dead, without waiting for an election."""
    print("kill the leader", flush=True)
    input()
