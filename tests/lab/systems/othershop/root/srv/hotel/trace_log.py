"""A forgotten trace, which writes to RabbitMQ's disk until only 8 MB are left."""

import shutil
import time

with open("/srv/rabbitmq/trace.log", "wb") as log:
    while shutil.disk_usage(log.name).free > 8 << 20:
        log.write(b"x" * (2 << 20))
        log.flush()
        time.sleep(0.7)
