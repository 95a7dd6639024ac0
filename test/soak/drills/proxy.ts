// Drills that send requests through a node's proxy, and that add, change and remove routes.
import assert from 'node:assert'
import type { HttpRequest } from '../clients/http.ts'
import { idleService } from '../fixtures.ts'
import { withCleanUp } from '../scenarios/scenario.ts'
import { BASIC_AUTH, PAGE, SITES, SITE_PASSWORD, pageRequest, untilStatus } from '../sites.ts'
import { type Drill, abandonHttp, rpcOf } from './drill.ts'

function visit(
  name: string,
  listener: 'proxyHttp' | 'proxyHttps',
  request: HttpRequest,
  status: number,
): Drill {
  return {
    endpoints: [`proxy ${name}`],
    mode: status < 400 ? 'real' : 'rejected',
    async run({ via }) {
      const { text } = await via[listener].send(request, status)
      assert.equal(text.includes(PAGE), status === 200, text)
    },
    abandon: turn => abandonHttp(turn.via[listener], request, turn),
  }
}

/** Each run uses a new host name, so anything that is kept for a removed route accumulates. */
const routeCycle: Drill = {
  endpoints: ['proxy route change', 'rpc Control.removeCertificate'],
  mode: 'real',
  async run(turn) {
    const { name, via } = turn
    const { control } = rpcOf(turn)
    const host = `${name}.test`
    const specWith = (options: object) => ({ ...idleService(name), routes: [{ host, ...options }] })
    const { service } = await control.createService({
      spec: specWith({ port: 80, basicAuth: BASIC_AUTH }),
    })
    const { id = '', meta } = service ?? {}
    await withCleanUp(
      async () => {
        await untilStatus(via.proxyHttps, host, 401)
        const spec = specWith({ redirectHost: SITES.open })
        await control.updateService({ id, specVersion: meta?.specVersion ?? 0, spec })
        await untilStatus(via.proxyHttps, host, 308)
      },
      async () => {
        await control.removeService({ id })
        await untilStatus(via.proxyHttp, host, 404)
        // The cluster keeps an unused certificate until it expires.
        await control.removeCertificate({ name: host })
      },
    )
  },
}

export const PROXY_DRILLS: readonly Drill[] = [
  visit('page', 'proxyHttps', pageRequest(SITES.open), 200),
  visit('basic auth', 'proxyHttps', pageRequest(SITES.staff, SITE_PASSWORD), 200),
  visit('missing password', 'proxyHttps', pageRequest(SITES.staff), 401),
  visit('forward auth', 'proxyHttps', pageRequest(SITES.guarded), 200),
  visit('redirect to HTTPS', 'proxyHttp', pageRequest(SITES.open), 308),
  visit('unknown host', 'proxyHttp', pageRequest('unknown.test'), 404),
  routeCycle,
]
