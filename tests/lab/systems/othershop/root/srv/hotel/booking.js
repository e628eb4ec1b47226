// The hotel's API. It uses Express and express-prom-bundle. Usage: booking.js PORT. SIGUSR2 makes it slow.
const amqp = require('amqplib')
const express = require('express')
const bundle = require('express-prom-bundle')

const port = { rooms: 5000, tariffs: 3010, rabbitmq: 5672 }
const app = express()
let delayMilliseconds = 0
let queue

const log = (...words) => console.log(new Date().toISOString(), ...words)

app.use(bundle({ includeMethod: true, includePath: true, promClient: { collectDefaultMetrics: {} } }))

async function connect () {
  try {
    const connection = await amqp.connect(`amqp://guest:guest@127.0.0.1:${port.rabbitmq}`)
    const channel = await connection.createConfirmChannel()
    await channel.assertQueue('confirmations', { durable: true })
    connection.on('error', (error) => log(error.message))
    connection.on('close', () => { queue = null; setTimeout(connect, 1000) })
    queue = channel
  } catch (error) {
    log(error.message)
    setTimeout(connect, 1000)
  }
}

// Resolves when the queue confirms the message, and fails after three seconds.
function publish (message) {
  return new Promise((resolve, reject) => {
    if (!queue) return reject(new Error('no connection to the queue'))
    const timer = setTimeout(() => reject(new Error('the queue did not confirm the message')), 3000)
    queue.sendToQueue('confirmations', Buffer.from(JSON.stringify(message)), { persistent: true }, (error) => {
      clearTimeout(timer)
      error ? reject(error) : resolve()
    })
  })
}

async function call (service, path, method = 'GET') {
  const response = await fetch(`http://127.0.0.1:${port[service]}${path}`, { method, signal: AbortSignal.timeout(8000) })
  if (!response.ok) throw new Error(`${service} responded with ${response.status}`)
  return response.json()
}

const pause = () => new Promise((resolve) => setTimeout(resolve, delayMilliseconds))

app.get('/rooms/:id', async (request, response) => {
  await pause()
  const [room, tariff] = await Promise.all([call('rooms', `/rooms/${request.params.id}`), call('tariffs', `/tariffs/${request.params.id}`)])
  response.json({ ...room, ...tariff })
})

app.post('/bookings', async (request, response) => {
  await pause()
  const booking = await call('rooms', `/rooms/${request.query.room}/reserve`, 'POST')
  await publish(booking)
  response.status(201).json(booking)
})

process.on('SIGUSR2', () => { delayMilliseconds = 1800 })

app.use((error, request, response, next) => {
  log(request.method, request.path, error.message)
  response.status(502).json({ error: error.message })
})

connect()
app.listen(Number(process.argv[2]), '127.0.0.1')
