"""Changes the configuration files of services, and puts them back."""
