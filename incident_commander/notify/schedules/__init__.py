"""On-call schedules: their form in the routes file, rotations, calendars, and the turns that follow from them."""
