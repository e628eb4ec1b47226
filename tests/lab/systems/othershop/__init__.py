"""A hotel's booking site on one machine, with services in Node.js and Python.

    guests -> nginx -> booking (Express, two replicas) -> rooms (Flask) -> mysql (MariaDB)
                                                       -> tariffs (Express)
                                                       -> rabbitmq <- mailer

RabbitMQ has a small disk of its own. The blackbox exporter probes nginx and its certificate.
"""
