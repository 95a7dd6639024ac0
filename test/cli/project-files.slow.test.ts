// Goal: deploying 20,000 unchanged project files uploads no content and changes nothing, an edit
// uploads little, and the console can redeploy the stack without the files.
// Method: run the CLI on a real directory against the leader's handlers and in-memory nodes, and
// count what the leader receives.
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { exportStack } from '../../daemon/api/console/export.ts'
import { deployText } from '../../daemon/api/console/stack.ts'
import type { UserCalls } from '../../daemon/api/https/site.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { bundlesOf } from '../../services/project/bundle.ts'
import { isChange } from '../../services/stack/steps.ts'
import { caller } from '../manager/api/fixture.ts'
import { contentWorld } from '../manager/images/content-world.ts'
import { commandLine } from '../support/command-line.ts'
import { documentContext } from '../support/documents.ts'
import { serveControl } from './real-control.ts'

const FILES = 20_000
const FILE_BYTES = 200
const LIMIT_MS = 300_000
const COMPOSE = 'name: shop\nservices: { web: { image: "web:1", volumes: ["./site:/site:ro"] } }'

t.setTimeout(LIMIT_MS)
t.test('a large site is uploaded once', { timeout: LIMIT_MS }, async t => {
  const dir = fs.mkdtempSync(join(tmpdir(), 'skein-site-'))
  t.teardown(() => fs.rmSync(dir, { recursive: true }))
  const page = (n: number): string => join(dir, 'site', `${n}.html`)
  fs.mkdirSync(join(dir, 'site'))
  fs.writeFileSync(join(dir, 'compose.yml'), COMPOSE)
  for (let n = 0; n < FILES; n++) fs.writeFileSync(page(n), `${n}`.padEnd(FILE_BYTES))
  fs.chmodSync(page(0), 0o644)

  const { control, store, holders, run } = await contentWorld(t)
  let received = { calls: 0, indexBytes: 0, contentBytes: 0 }
  const putBundle: typeof control.putBundle = (request, from) => {
    received.calls += 1
    received.indexBytes += request.index.length
    for (const chunk of request.chunks) received.contentBytes += chunk.length
    return run(control.putBundle(request, from))
  }
  const info = async () => make(v1.LocalInfoResponse, {})
  const socket = await serveControl(
    t,
    {
      ...control,
      putBundle,
      // Calls to nodes complete only while virtual time advances.
      deployStack: (request, from) => run(control.deployStack(request, from)),
      rollBackStack: (request, from) => run(control.rollBackStack(request, from)),
    },
    { info },
  )

  async function skein(...argv: string[]): Promise<typeof received> {
    received = { calls: 0, indexBytes: 0, contentBytes: 0 }
    const { code, stderr } = await commandLine(socket, argv, LIMIT_MS)
    if (code !== 0) throw new Error(stderr)
    return received
  }
  const deploy = () => skein('deploy', '-d', join(dir, 'compose.yml'))
  const deployedHash = () =>
    store.view(tx => bundlesOf(tx.resolve('service', 'shop_web').spec?.task?.container)[0])

  const first = await deploy()
  const firstHash = deployedHash()
  t.ok(first.contentBytes > FILES * FILE_BYTES, 'the first deploy uploads everything')
  t.equal((await holders(`shop/${firstHash}`)).length, 2)

  const { version } = store.captureSnapshot()
  fs.utimesSync(page(0), 1, 1)
  fs.chmodSync(page(0), 0o664)
  const unchanged = await deploy()
  t.strictSame([unchanged.calls, unchanged.contentBytes], [1, 0], 'the second uploads no content')
  t.ok(unchanged.indexBytes < FILES, 'the index takes less than a byte per file')
  t.equal(store.captureSnapshot().version, version, 'the cluster state is unchanged')

  fs.writeFileSync(page(7), 'edited')
  t.ok((await deploy()).contentBytes < first.contentBytes / 20, 'an edit uploads little')
  t.not(deployedHash(), firstHash)
  await skein('stack', 'rollback', '-d', '--to=1', 'shop')
  t.equal(deployedHash(), firstHash, 'a rollback restores the old files')

  const handlers = control as unknown as Record<string, (...args: unknown[]) => Promise<never>>
  const calls = {
    unary: (_service: string, method: string, request: unknown) =>
      handlers[method]?.(request, caller),
  } as unknown as UserCalls
  for (const text of [COMPOSE, (await exportStack(documentContext(calls, caller), 'shop')).text]) {
    const { steps } = await deployText(documentContext(calls, caller), {
      name: 'shop',
      text,
      prune: true,
    })
    t.same(steps.filter(isChange), [], 'the console keeps the files')
  }
})
