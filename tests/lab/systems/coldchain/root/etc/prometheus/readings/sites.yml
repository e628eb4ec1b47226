- targets: ["http://graphs.cold.example/render?format=csv&from=-45s&target=sensors.depot1.freezer1.temperature"]
  labels: {site: depot1}
- targets: ["http://graphs.cold.example/render?format=csv&from=-45s&target=sensors.truck01.cargo.temperature"]
  labels: {site: fleet}
