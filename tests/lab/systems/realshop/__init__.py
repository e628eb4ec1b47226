"""A small shop on one machine, whose services use the default metric names of three Python libraries.

customers -> haproxy -> shop-api -> catalog -> redis
                                            -> postgres
                                 -> orders  -> postgres
                                            -> payments
"""
