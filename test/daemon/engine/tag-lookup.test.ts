// Goal: looking up an unchanged tag does not use up a registry's pull quota.
// Method: run a loopback registry, and count the lookups through the engine, which sends a GET.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { headDigest } from '../../../daemon/engine/registry.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { RegistryRateLimits } from '../../../services/docker/images/rate-limits.ts'

t.test('the engine is queried only if HEAD does not confirm the known digest', async t => {
  const registry = { digest: 'sha256:a', status: 200 }
  const requests: string[] = []
  const server = createServer(({ method = '', headers }, response) => {
    if (!headers.authorization)
      return void response.writeHead(401, { 'www-authenticate': 'Basic' }).end()
    requests.push(method)
    response.writeHead(registry.status, { 'docker-content-digest': registry.digest }).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => void server.close())
  const image = `127.0.0.1:${(server.address() as AddressInfo).port}/app:1`
  // Timeouts never expire, so that a busy machine cannot change the result.
  const clock = { ...systemClock, after: () => () => undefined }
  const settings = async () => ({ RegistryConfig: { InsecureRegistryCIDRs: ['127.0.0.0/8'] } })
  const limits = new RegistryRateLimits({
    clock,
    random: seededRandom(1),
    headDigest: request => headDigest({ clock, settings, certsDir: '/nonexistent' }, request),
  })
  const lookUp = async (): Promise<string> => {
    const { digest, platforms } = await limits.lookUp({ image, auth: '' }, async () => {
      requests.push('engine')
      return { digest: registry.digest, platforms: ['linux/arm64'] }
    })
    return [digest, ...platforms, ...requests.splice(0)].join(' ')
  }
  t.equal(await lookUp(), 'sha256:a linux/arm64 engine')
  t.equal(await lookUp(), 'sha256:a linux/arm64 HEAD')
  registry.digest = 'sha256:b'
  t.equal(await lookUp(), 'sha256:b linux/arm64 HEAD engine')
  t.equal(await lookUp(), 'sha256:b linux/arm64 HEAD')
  registry.status = 403
  t.equal(await lookUp(), 'sha256:b linux/arm64 HEAD engine', 'no cached result without access')
})
