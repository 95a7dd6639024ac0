// Keeps requests in flight to the addresses in its arguments. Each line of input sets the number of
// clients. At the end of the input, it prints the number of responses by status or error code.
import http from 'node:http'
import { createInterface } from 'node:readline'

const addresses = process.argv.slice(2)
const agent = new http.Agent({ keepAlive: true })
const results = {}
const clients = new Map()
let wanted = 0

function request(host) {
  return new Promise(resolve => {
    const fail = error => resolve(error.code)
    const options = { host, agent, method: 'POST', headers: { host: 'web.test' } }
    http
      .request(options, response =>
        response
          .on('error', fail)
          .on('end', () => resolve(response.statusCode))
          .resume(),
      )
      .on('error', fail)
      .end()
  })
}

async function run(number) {
  for (;;) {
    const result = await request(addresses[number % addresses.length])
    results[result] = (results[result] ?? 0) + 1
    if (number >= wanted) return clients.delete(number)
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  wanted = Number(line)
  for (let number = 0; number < wanted; number++)
    if (!clients.has(number)) clients.set(number, run(number))
}
wanted = 0
await Promise.all(clients.values())
agent.destroy()
process.stdout.write(JSON.stringify(results))
