"""Makes each kind of read in an account, and checks AWS's answers against what the code expects of them."""
