// Goal: a memory limit that an engine would discard is reported.
// Method: pass an engine's GET /info response to the host check, and through the node's description
// to a deploy.
import t from 'tap'
import { describeNode } from '../../../agent/executor/docker/describe.ts'
import { evaluateEngine } from '../../../daemon/doctor/engine.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { aSpec, bench, caller } from './fixture.ts'

const VERSION = { Version: '28.5.2', ApiVersion: '1.51' }
const INFO = {
  Name: 'pi',
  NCPU: 4,
  MemTotal: 4e9,
  Driver: 'overlay2',
  KernelVersion: '6.6',
  OperatingSystem: 'Debian',
  OSType: 'linux',
  Architecture: 'aarch64',
}

async function warningsOf(hasCgroup: boolean, memoryBytes: number): Promise<string> {
  const { store, control } = await bench()
  const description = describeNode({ ...INFO, MemoryLimit: hasCgroup }, VERSION)
  await store.update(tx => tx.create('node', make(v1.Node, { id: 'pi', spec: {}, description })))
  const task = { container: { image: 'nginx:1' }, resources: { limits: { memoryBytes } } }
  const request = make(v1.DeployStackRequest, { name: 'shop', services: [aSpec('web', { task })] })
  return (await control.deployStack(request, caller)).warnings?.join() ?? ''
}

t.test('a deploy lists the nodes that would not enforce its limit', async t => {
  t.match(await warningsOf(false, 1e8), 'memory limit is not enforced on pi')
  t.notMatch(await warningsOf(true, 1e8), 'memory')
  t.notMatch(await warningsOf(false, 0), 'memory')
})

t.test('doctor explains how to enable memory limits', async t => {
  t.match(evaluateEngine({ ...VERSION, LiveRestoreEnabled: true, MemoryLimit: false }), [
    { verdict: 'ok' },
    { verdict: 'note', text: /memory limits/, next: /cgroup_enable=memory/ },
  ])
})
