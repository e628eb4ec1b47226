// Serves the price of a night. It uses Express and prom-client.
const express = require('express')
const fs = require('fs')
const client = require('prom-client')

const app = express()

client.collectDefaultMetrics()
const duration = new client.Histogram({
  name: 'http_request_duration_seconds',
  help: 'Duration of HTTP requests in seconds',
  labelNames: ['method', 'route', 'code']
})

app.use((request, response, next) => {
  const end = duration.startTimer()
  response.on('finish', () => end({ method: request.method, route: request.route ? request.route.path : '', code: response.statusCode }))
  next()
})

app.get('/tariffs/:id', (request, response) => {
  const broken = fs.existsSync('/srv/hotel/no-exchange-rate') // The fault is a file, so that it outlasts a restart.
  if (broken && Math.random() < 0.7) return response.status(500).json({ error: 'no exchange rate for today' })
  response.json({ price: 60 + (request.params.id * 7) % 90 })
})

app.get('/metrics', async (_, response) => {
  response.set('Content-Type', client.register.contentType)
  response.end(await client.register.metrics())
})

app.listen(3010, '127.0.0.1')
