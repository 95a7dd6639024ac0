// Goal: a deploy does not rebuild an image that has lost its name but is still on a node.
// Method: plan the builds against an API that knows images only by ID.
import { Readable } from 'node:stream'
import t from 'tap'
import type { Api } from '../../cli/connection.ts'
import type { CommandContext } from '../../cli/context.ts'
import { planBuilds } from '../../cli/stack/builds.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Stack } from '../../services/compose/stack.ts'

const ID = 'sha256:1234'
const BY_ID = `/images/${ID}/json`
const WEB = { service: 'web', image: 'blog-web', dockerfile: 'FROM scratch', flags: [] }

const specOf = ({ service: name, image }: typeof WEB, imageId = '') => ({
  annotations: { name },
  task: { container: { image, imageId } },
})

async function built(found: readonly string[], builds = [WEB], build = false): Promise<string[]> {
  const services = [make(v1.Service, { spec: specOf(WEB, ID) })]
  const api = {
    control: { listServices: () => Promise.resolve({ services }) },
    docker: (_method: string, path: string) =>
      found.includes(path)
        ? Promise.resolve(Readable.from([JSON.stringify({ Id: ID })]))
        : Promise.reject(new StatusError('NotFound', 'no such image')),
  } as unknown as Api
  const output = { write: () => undefined }
  const context = { stdout: output, stderr: output } as unknown as CommandContext
  const specs = new Map(builds.map(each => [each.service, specOf(each)]))
  const stack = { builds, services: specs } as unknown as Stack
  return (await planBuilds(context, api, stack, { build })).map(({ image }) => image)
}

t.test('builds only on request, or if no node has the deployed image', async t => {
  t.same(await built([BY_ID]), [])
  t.same(await built([]), ['blog-web'])
  t.same(await built([BY_ID], [WEB], true), ['blog-web'])
})

t.test('builds an image whose name is needed', async t => {
  const job = { ...WEB, service: 'job', image: 'blog-job' }
  t.same(await built([BY_ID], [WEB, job]), ['blog-job'])
  t.same(await built([BY_ID], [WEB, { ...job, image: 'blog-web' }]), ['blog-web'])
  t.same(await built([BY_ID], [WEB, { ...job, dockerfile: 'FROM blog-web' }]), [
    'blog-web',
    'blog-job',
  ])
  t.same(await built([BY_ID, '/distribution/blog-web/json']), ['blog-web'])
})
