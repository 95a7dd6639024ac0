// Goal: if every task refuses connections, clients get the 503 page and not a closed connection.
// Method: send safe and unsafe requests through real HAProxy, on new and on reused connections.
import { once } from 'node:events'
import { connect } from 'node:http2'
import { Agent } from 'node:https'
import t from 'tap'
import { certificateEntry, endpointEntry, routeEntry } from '../../states.ts'
import { echoApp, startProxy, testEachVersion } from './fixture.ts'

testEachVersion(t, 'responds if no task accepts the connection', async (t, version) => {
  const proxy = await startProxy(t, version, {
    routes: ['open', 'closed'].map(app => routeEntry(app, { host: `${app}.web.test` })),
    certificates: [await certificateEntry('*.web.test')],
    endpoints: [
      endpointEntry('open', await echoApp(t, 'open')),
      endpointEntry('closed', 1, { address: '127.0.0.2' }),
    ],
  })
  const http1 = (method: string) => {
    const agent = new Agent({ keepAlive: true })
    t.teardown(() => agent.destroy())
    return async (app: string) =>
      (await proxy.get(`https://${app}.web.test`, { method, agent })).status
  }
  const http2 = (method: string) => {
    const options = { servername: 'any.web.test', rejectUnauthorized: false }
    const session = connect(`https://127.0.0.1:${proxy.httpsPort}`, options)
    t.teardown(() => session.destroy())
    return async (app: string) => {
      const request = session.request({ ':authority': `${app}.web.test`, ':method': method })
      const [headers] = await once(request.resume().end(), 'response')
      return Number(headers[':status'])
    }
  }
  await Promise.all(
    Object.entries({ http1, http2 }).flatMap(([protocol, client]) =>
      ['GET', 'POST'].map(async method => {
        const [fresh, reused] = [client(method), client(method)]
        t.equal(await reused('open'), 200)
        const statuses = await Promise.all([fresh('closed'), reused('closed')])
        t.strictSame(statuses, [503, 503], `${protocol} ${method}`)
      }),
    ),
  )
})
