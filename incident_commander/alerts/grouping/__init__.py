"""Groups alerts into incidents. Start reading at `placement.py`."""
