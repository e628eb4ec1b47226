"""`bench chaos`: injects faults into temporary installations, and checks what became of their work."""
