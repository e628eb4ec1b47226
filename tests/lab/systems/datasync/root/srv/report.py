"""A reporting job that opens a connection for each query, and never closes one."""

import time

import psycopg2

connections = []
while True:
    try:
        connections.append(psycopg2.connect("host=db1 port=9999 dbname=kinto user=reports password=lab-reports"))
        connections[-1].cursor().execute("SELECT parent_id, count(*) FROM objects GROUP BY parent_id")
    except psycopg2.OperationalError as error:
        print(error, flush=True)
    time.sleep(2)
