"""Reports for sharing: PDF documents, the public status page, and the slides of a demo."""
