"""Usage: writer.py FILE CONNECTION

Writes to one PostgreSQL server whenever that server is a primary. Each acknowledged write adds a
line to FILE: when it began, which doubles as its number, and when it was acknowledged, both in Unix
nanoseconds. The connection to a replica stays open, so writing starts as soon as it's promoted.
"""
import sys
import time

import psycopg2

path, connection_string = sys.argv[1:]
with open(path, 'a', buffering=1) as notes:
    while True:
        try:
            # Give up on the connection after two seconds if the host stops responding.
            connection = psycopg2.connect(
                connection_string, dbname='postgres', connect_timeout=2, keepalives_idle=1, keepalives_interval=1, tcp_user_timeout=2000)
            connection.autocommit = True
            cursor = connection.cursor()
            while True:
                time.sleep(0.02)
                cursor.execute('SELECT pg_is_in_recovery()')
                if cursor.fetchone() == (False,):
                    number = time.time_ns()
                    cursor.execute('INSERT INTO writes VALUES (%s, %s)', (path, number))
                    notes.write('{0} {1}\n'.format(number, time.time_ns()))
        except psycopg2.Error:
            time.sleep(0.1)
