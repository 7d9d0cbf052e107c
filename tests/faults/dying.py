"""A script that runs a program and kills it at a chosen step."""

# The script runs the module argv[1]. A step is an operation in STEPS, or opening a file for writing. Steps are counted
# from the call of the function argv[2], in that thread. The process is killed just before step number argv[3].
DIE_AT_A_STEP = """
import os, pkgutil, runpy, sys, threading

program, function, last = sys.argv[1], sys.argv[2], int(sys.argv[3])
STEPS = "os.rename os.remove os.link os.symlink os.mkdir os.rmdir subprocess.Popen socket.connect".split()
counted, steps = [], []

def audit(event, arguments):
    is_step = event in STEPS or (event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR))
    if is_step and threading.get_ident() in counted:
        steps.append(event)
        if len(steps) == last:
            os.kill(os.getpid(), 9)

def counting(*arguments):
    counted.append(threading.get_ident())
    return original(*arguments)

owner, _, name = function.rpartition(".")
original = getattr(pkgutil.resolve_name(owner), name)
setattr(pkgutil.resolve_name(owner), name, counting)
sys.addaudithook(audit)
del sys.argv[1:4]
runpy.run_module(program, run_name="__main__")
"""
