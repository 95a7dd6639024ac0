// Serves the console of a simulated cluster.
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Test } from 'tap'
import type { ConsoleSite } from '../../daemon/api/https/site.ts'
import { ALL_PERMISSIONS } from '../../services/permissions/permissions.ts'
import { ANNA } from './harbour.ts'

/** Returns the console's host and port. Stops the server and the cluster when the test ends. */
export async function servedHost(
  t: Test,
  cluster: { readonly site: ConsoleSite; stop(): unknown },
): Promise<string> {
  const server = await serveHarbour(cluster)
  t.teardown(async () => {
    server.close()
    server.closeAllConnections()
    await cluster.stop()
  })
  return `127.0.0.1:${portOf(server)}`
}

/** Serves the console over HTTP, logged in as the test user Anna. */
export async function serveHarbour(
  { site }: { readonly site: ConsoleSite },
  port = 0,
  host = '127.0.0.1',
): Promise<Server> {
  const server = createServer((request, response) => {
    if (request.url === '/api/session') session(request, response)
    else site.request(request, response, ANNA)
  })
  server.on('upgrade', (request, socket, head) => site.upgrade(request, socket, head, ANNA))
  await new Promise<void>(resolve => server.listen(port, host, resolve))
  return server
}

export const portOf = (server: Server): number => (server.address() as AddressInfo).port

function session(_request: IncomingMessage, response: ServerResponse): void {
  response.setHeader('content-type', 'application/json')
  response.end(
    JSON.stringify({
      name: 'anna',
      pass: 'once',
      roles: ['admin'],
      grants: [{ rights: ALL_PERMISSIONS, stacks: ['*'] }],
    }),
  )
}
