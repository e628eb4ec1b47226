"""What people are shown about on-call schedules: the overview and the calendar export."""
