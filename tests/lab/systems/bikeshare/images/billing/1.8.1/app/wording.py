"""The texts on the riders' bank statements."""


def describe(rental):
    return f"Bike ride {rental}"
