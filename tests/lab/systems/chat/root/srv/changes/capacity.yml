groups:
  - name: capacity
    rules:
      - alert: RedisMemoryNearLimit
        expr: 100 * redis_memory_used_bytes / redis_memory_max_bytes > 0.9
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "Redis on {{ $labels.instance }} is close to its memory limit."}
