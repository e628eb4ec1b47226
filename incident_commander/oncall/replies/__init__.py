"""Lets people answer a page with a text message or a key press, and handles Twilio's delivery reports."""
