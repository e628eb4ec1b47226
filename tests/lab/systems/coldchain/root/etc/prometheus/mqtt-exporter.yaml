mqtt:
  server: tcp://ingest1:1883
  user: monitor
  password: example-monitor
  client_id: mqtt-exporter
  topic_path: $SYS/broker/#
  device_id_regex: '\$SYS/(?P<deviceid>broker)/.*'
  metric_per_topic_config:
    metric_name_regex: '\$SYS/broker/(?P<metricname>.*)'
cache:
  timeout: 1m
json_parsing:
  separator: "|"
metrics:
  - {prom_name: mosquitto_messages_received_total, mqtt_name: messages/received, type: counter, help: The broker's count of messages/received.}
  - {prom_name: mosquitto_messages_sent_total, mqtt_name: messages/sent, type: counter, help: The broker's count of messages/sent.}
  - {prom_name: mosquitto_publish_messages_received_total, mqtt_name: publish/messages/received, type: counter, help: The broker's count of publish/messages/received.}
  - {prom_name: mosquitto_publish_messages_sent_total, mqtt_name: publish/messages/sent, type: counter, help: The broker's count of publish/messages/sent.}
  - {prom_name: mosquitto_bytes_received_total, mqtt_name: bytes/received, type: counter, help: The broker's count of bytes/received.}
  - {prom_name: mosquitto_bytes_sent_total, mqtt_name: bytes/sent, type: counter, help: The broker's count of bytes/sent.}
  - {prom_name: mosquitto_connections_per_minute, mqtt_name: load/connections/1min, type: gauge, help: New connections per minute.}
