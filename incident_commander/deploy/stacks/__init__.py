"""The CDK app: one stack for what must last (`data`), and one for what can be made again (`app`)."""
