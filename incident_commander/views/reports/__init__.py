"""Reports to hand to others: documents as PDF, the public status page, and the slides of a demo."""
