"""Supports language models outside Bedrock, through OpenAI's Chat Completions API or Anthropic's API."""
