// Goal: on every engine version, a subpath mount exposes exactly the requested part of the volume
// and never a path outside it.
// Method: use a temporary directory as the volume, and replace `mount` with a function that records
// its arguments.
import { existsSync } from 'node:fs'
import t from 'tap'
import type { CreateBody } from '../../../agent/executor/docker/body.ts'
import { mountBody } from '../../../agent/executor/docker/mounts.ts'
import {
  requireNativeSubpaths,
  withBoundSubpaths,
} from '../../../agent/executor/docker/subpath-body.ts'
import { mountOf, rig } from './subpaths-fixture.ts'

t.test('bind-mounts the subpath on an old engine and hides the rest of the volume', async t => {
  const Mounts = [{ ...mountBody(mountOf('a/file')), ReadOnly: true }, mountBody(mountOf(''))]
  const body: CreateBody = {
    Image: 'i',
    Labels: {},
    HostConfig: { RestartPolicy: { Name: 'no' }, Mounts },
  }
  const { HostConfig, Labels } = withBoundSubpaths(body, index => `/points/${index}`)
  t.same(HostConfig.Mounts, [
    Mounts[1],
    { Type: 'bind', Source: '/points/0', Target: '/t', ReadOnly: true },
    {
      Type: 'volume',
      Source: 'v',
      Target: '/dev/.skein-volumes/0',
      ReadOnly: true,
      VolumeOptions: { NoCopy: true },
    },
  ])
  t.ok(['/proc/kcore', '/dev/.skein-volumes'].every(path => HostConfig.MaskedPaths?.includes(path)))
  t.same(Labels, { 'io.skein.subpaths': '[["v","a/file"]]' })
  t.throws(
    () => requireNativeSubpaths(body, '1.44'),
    /requires Docker Engine 26 or later for standalone/,
  )
  t.doesNotThrow(() => requireNativeSubpaths(body, '1.45'))
})

t.test('follows symlinks only within the volume', async t => {
  const { root, mounted, provide } = rig(t, '1.41')
  await provide(...['a/file', './b/', 'a/up', 'a/up/c', '.'].map(path => mountOf(path)))
  t.same(mounted, ['/a/file', '/b', '/b', '/b/c', ''])
  for (const path of ['..', 'a/../../outside', '/a', 'out', 'out/new', 'abs'])
    await t.rejects(provide(mountOf(path, true)), /points outside the volume/, path)
  await t.rejects(provide(mountOf('loop')), /too many symbolic links/)
  await t.rejects(provide(mountOf('a/file/x')), /has a parent that is not a directory/)
  await t.rejects(provide(mountOf('b/new')), /subpath b\/new of volume v does not exist/)
  t.same([mounted.length, existsSync(`${root}/outside/new`)], [5, false])
})

t.test('an old engine cannot mount a subpath of a network file system', async t => {
  const { provide } = rig(t, '1.41', { type: 'nfs', device: ':/export' })
  await t.rejects(provide(mountOf('a')), /requires Docker Engine 26/)
})

t.test('a check finds a mistyped subpath, and creates and mounts nothing', async t => {
  const { subpaths, mounted } = rig(t, '1.45')
  await subpaths.check([mountOf('a/file'), mountOf('b/new', true)])
  await t.rejects(subpaths.check([mountOf('b/new')]), /subpath b\/new of volume v does not exist/)
  t.same(mounted, [])
})
