"""Suggests a policy for the services of the host, and adds it to the policy file once root agrees."""
