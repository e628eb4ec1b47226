def read_export(p, n):
    return []
