// Soak test drills for Docker API routes that reach the engines on other nodes. A mock engine
// handles any request that would take a real engine more than a few milliseconds. The scenarios
// exercise those routes with real engines.
import { BASE, IMAGE } from '../fixtures.ts'
import type { DockerCall } from './docker-drill.ts'
import { type Turn, dockerOf } from './drill.ts'

type Extra = Partial<DockerCall>
const real = (route: string, status: number, extra: Extra = {}): DockerCall => ({
  route,
  status,
  engine: 'real',
  ...extra,
})
const standIn = (route: string, status: number, extra: Extra = {}): DockerCall =>
  real(route, status, { ...extra, engine: 'stand-in' })

const image = { id: IMAGE }
const tar = { body: () => Buffer.alloc(2_048) }
const container = { body: ({ task }: Turn) => ({ Container: task.containerId }) }
const unknownContainer = { id: BASE, body: () => ({ Container: 'unknown' }) }
/** Calls a manager other than the build node, so that the request is relayed. */
const toBuilder = {
  client: (turn: Turn) => {
    const via = turn.clients.find(({ daemon }) => daemon.nodeId !== turn.fixtures.builderId)
    return dockerOf({ ...turn, via: via ?? turn.via })
  },
}
const unusedLabel = { query: `filters=${encodeURIComponent('{"label":["unused"]}')}` }

export const ENGINE_CALLS: readonly DockerCall[] = [
  real('GET /containers/json', 200),
  real('GET /containers/{id+}/json', 200),
  real('GET /containers/{id+}/logs', 200, { query: 'stdout=1&tail=2' }),
  standIn('GET /containers/{id+}/stats', 200, { query: 'stream=0' }),
  standIn('GET /containers/{id+}/top', 200),
  standIn('GET /containers/{id+}/changes', 200),
  standIn('GET /containers/{id+}/export', 200),
  standIn('GET /containers/{id+}/archive', 200, { query: 'path=/etc/hostname' }),
  standIn('HEAD /containers/{id+}/archive', 200, { query: 'path=/etc/hostname' }),
  standIn('PUT /containers/{id+}/archive', 200, { query: 'path=/tmp', ...tar }),
  standIn('POST /containers/{id+}/attach', 101, { query: 'stream=1&stdout=1', upgrade: 'tcp' }),
  standIn('GET /containers/{id+}/attach/ws', 101, {
    query: 'stream=1&stdout=1',
    upgrade: 'websocket',
  }),
  real('POST /_skein/containers/{id+}/port-forward', 204, { query: 'port=80' }),
  ...['kill', 'pause', 'unpause', 'stop', 'start', 'restart'].map(action =>
    standIn(`POST /containers/{id+}/${action}`, 204),
  ),
  standIn('POST /containers/{id+}/resize', 200, { query: 'h=24&w=80' }),
  standIn('POST /containers/{id+}/wait', 200),
  standIn('POST /containers/{id+}/rename', 204, { query: 'name=renamed' }),
  standIn('POST /containers/{id+}/update', 200, { body: () => ({ CpuShares: 512 }) }),
  standIn('DELETE /containers/{id+}', 204),
  standIn('POST /containers/prune', 200),
  standIn('POST /commit', 201, { query: ({ task }) => `container=${task.containerId}` }),
  ...['bridge', 'host', 'none'].flatMap(network => [
    standIn(`POST /networks/${network}/connect`, 200, container),
    standIn(`POST /networks/${network}/disconnect`, 200, container),
  ]),

  standIn('GET /images/json', 200),
  standIn('GET /images/{id+}/json', 200, image),
  standIn('GET /images/{id+}/history', 200, image),
  standIn('GET /images/{id+}/get', 200, image),
  standIn('GET /images/get', 200, { query: `names=${IMAGE}` }),
  standIn('POST /images/create', 200, { query: 'fromImage=skein/tools&tag=1' }),
  standIn('POST /images/{id+}/push', 200, image),
  standIn('POST /images/{id+}/tag', 201, { ...image, query: 'repo=soak&tag=1' }),
  standIn('POST /_skein/images/{id+}/push', 200, image),
  standIn('DELETE /images/{id+}', 200, image),
  standIn('POST /images/prune', 200),
  real('GET /_skein/images/unused', 200),
  real('GET /_skein/bundles/{id+}', 404, { id: `${BASE}/${'0'.repeat(64)}` }),
  standIn('POST /build/prune', 200),

  real('GET /volumes', 200),
  real('GET /volumes/{id+}', 200, { id: BASE }),
  real('POST /volumes/create', 201, { body: () => ({ Name: BASE }) }),
  standIn('DELETE /volumes/{id+}', 204, { id: 'stand-in' }),
  standIn('POST /volumes/prune', 200, unusedLabel),
  standIn('GET /system/df', 200),
  real('GET /info', 200),
  real('GET /networks/{id}', 200, { id: 'host' }),

  standIn('POST /build', 200, { ...toBuilder, ...tar }),
  standIn('POST /build/cancel', 200, { ...toBuilder, query: 'id=1' }),
  standIn('POST /images/load', 200, { ...toBuilder, ...tar }),
  standIn('POST /session', 101, { ...toBuilder, upgrade: 'h2c' }),
  standIn('POST /grpc', 101, { ...toBuilder, upgrade: 'h2c' }),

  standIn('GET /images/search', 200, { isOwnEngine: true, query: 'term=soak' }),
  standIn('POST /auth', 200, { isOwnEngine: true, body: () => ({ username: 'soak' }) }),
  standIn('GET /distribution/{id+}/json', 200, { isOwnEngine: true, ...image }),

  // Only real containers can join a network. For an unknown container, the daemon queries every
  // engine.
  standIn('POST /networks/{id}/connect', 404, unknownContainer),
  standIn('POST /networks/{id}/disconnect', 404, unknownContainer),
]
