"""Views of on-call schedules: the overview and the calendar export."""
