// Soak test drills for the console's routes and sockets, the login, and the metrics listener.
import { HTTP_PATHS } from '../../../daemon/api/monitoring/server.ts'
import { CredentialKind } from '../../../proto/index.ts'
import type { HttpClient, HttpRequest } from '../clients/http.ts'
import { BASE, GREETING, IMAGE } from '../fixtures.ts'
import { STAND_IN_VERSION } from '../bed/stand-in-engine.ts'
import { type Drill, type Turn, abandonHttp } from './drill.ts'

interface Extra {
  /** The value for the route's parameters, or a suffix to append to the route. */
  readonly rest?: string | ((turn: Turn) => string)
  readonly body?: object
  readonly status?: number
}

function page(route: string, { rest = '', body, status = 200 }: Extra = {}): Drill {
  const [method = '', path = ''] = route.split(' ')
  const requestOf = (turn: Turn): HttpRequest => ({
    method,
    path: path.replace(/\{.*/, '') + (typeof rest === 'string' ? rest : rest(turn)),
    body,
  })
  return {
    endpoints: [`console ${route}`],
    mode: status === 200 ? 'real' : 'rejected',
    run: turn => turn.via.https.send(requestOf(turn), status),
    abandon: turn => abandonHttp(turn.via.https, requestOf(turn), turn),
  }
}

/** A drill for a request that the console forwards to the Docker API. */
function docker(method: string, action: string, status: number): Drill {
  const rest = ({ task }: Turn): string =>
    `v${STAND_IN_VERSION}/containers/${task.containerId}${action}`
  return {
    ...page(`${method} /api/docker/{path+}`, { rest, status }),
    mode: 'stand-in',
    isRelayed: true,
  }
}

/** Logs in, reads the session and logs out. */
export async function logInAndOut(browser: HttpClient, body: object): Promise<void> {
  const path = '/api/session'
  const login = await browser.send({ method: 'POST', path, body }, 200)
  const headers = { 'skein-session': (JSON.parse(login.text) as { session: string }).session }
  await browser.send({ method: 'GET', path, headers }, 200)
  await browser.send({ method: 'DELETE', path, headers }, 200)
}

const COMPOSE = `services:\n  web:\n    image: ${IMAGE}\n`
const changes = { method: 'GET', path: '/api/stream' }

export const CONSOLE_DRILLS: readonly Drill[] = [
  page('GET /'),
  page('GET /assets/{file}', { rest: ({ fixtures }) => fixtures.asset.replace('assets/', '') }),
  page('POST /api/call/{method+}', { rest: 'Control/listServices', body: {} }),
  page('GET /api/logs', { rest: `?of=${BASE}&tail=2` }),
  page('GET /api/requests'),
  page('GET /api/day'),
  page('GET /api/history/{kind}/{name}', { rest: `service/${BASE}` }),
  page('GET /api/networks/check'),
  page('GET /api/stack/{name}', { rest: BASE }),
  page('POST /api/stack', { body: { name: 'planned', text: COMPOSE, dryRun: true } }),
  page('POST /api/containers', { body: { name: 'none', replaces: 'none' }, status: 404 }),
  page('GET /api/root'),
  page('GET /api/oidc'),
  page('GET /api/oidc/login', { status: 404 }),
  page('GET /api/oidc/callback', { status: 404 }),
  page('POST /api/oidc/login', { status: 404 }),
  page('POST /api/oidc/callback', { status: 404 }),
  page('POST /api/git/{id}/webhook', { rest: 'unknown/webhook', status: 401 }),
  docker('GET', '/json', 200),
  docker('POST', '/restart', 204),
  docker('DELETE', '', 204),
  {
    endpoints: ['console GET /api/stream'],
    mode: 'real',
    run: async ({ via }) => (await via.https.open(changes)).closeAfter('"version"'),
    abandon: turn => abandonHttp(turn.via.https, changes, turn),
  },
  {
    endpoints: ['console WS /api/logs'],
    mode: 'real',
    run: async ({ via }) =>
      (await via.https.openWebSocket(`/api/logs?of=${BASE}&follow`)).closeAfter(GREETING),
  },
  {
    // Opening a real shell starts a process in a container, so only the scenarios do that, not the
    // drills.
    endpoints: ['console WS /api/shell'],
    mode: 'rejected',
    isRelayed: true,
    run: async ({ via }) =>
      (await via.https.openWebSocket('/api/shell?container=unknown')).closeAfter(
        'No such container',
      ),
  },
  {
    endpoints: ['POST', 'GET', 'DELETE'].map(method => `console ${method} /api/session`),
    mode: 'real',
    // Uses a login code, because checking a password is slow by design.
    async run({ via, name }) {
      const spec = { annotations: { name }, kind: CredentialKind.LOGIN_CODE, roles: ['viewer'] }
      const { secret: code } = await via.rpc.access.createCredential({ spec })
      await logInAndOut(via.browser, { code })
    },
  },
  ...HTTP_PATHS.map(
    (path): Drill => ({
      endpoints: [`metrics GET ${path}`],
      mode: 'real',
      run: ({ via }) => via.metrics.send({ method: 'GET', path }, 200),
      abandon: turn => abandonHttp(turn.via.metrics, { method: 'GET', path }, turn),
    }),
  ),
]
