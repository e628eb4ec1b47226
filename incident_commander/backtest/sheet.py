class BadSheet(ValueError): ...


def read_file(p):
    return p.read_bytes()


def read_sheet(b):
    return ()


def sheet_of(e, o):
    return ""
