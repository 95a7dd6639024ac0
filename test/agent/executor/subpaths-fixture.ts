// Provides subpaths of a temporary directory, and records the mounts instead of making them.
import { mkdirSync, readlinkSync, realpathSync } from 'node:fs'
import type { Test } from 'tap'
import { Subpaths } from '../../../agent/executor/docker/subpaths.ts'
import { make } from '../../../proto/codec.ts'
import { type Mount, MountType, v1 } from '../../../proto/index.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'

export const mountOf = (volumeSubpath: string, volumeCreateSubpath = false): Mount =>
  make(v1.Mount, {
    type: MountType.VOLUME,
    source: 'v',
    target: '/t',
    volumeSubpath,
    volumeCreateSubpath,
  })

export function rig(t: Test, apiVersion: string, options = {}) {
  const link = (target: string) => t.fixture('symlink', target)
  const files = { a: { file: '', up: link('../b') }, b: { c: {} }, loop: link('loop') }
  const root = realpathSync(
    t.testdir({ data: { ...files, out: link('../outside'), abs: link('/') } }),
  )
  mkdirSync(`${root}/outside`)
  const mounted: string[] = []
  const subpaths = new Subpaths({
    commands: {
      async run(argv) {
        mounted.push(readlinkSync(argv.at(-2) ?? '').replace(`${root}/data`, ''))
        return { code: 0, stdout: '', stderr: '' }
      },
    },
    fs: { list: async () => [] },
    pinDirectory: systemPinDirectory,
    directory: `${root}/points`,
    inspectVolume: async () => ({ driver: 'local', options, path: `${root}/data` }),
    apiVersion: async () => apiVersion,
  })
  return {
    root,
    mounted,
    subpaths,
    provide: (...mounts: Mount[]) => subpaths.provide('t1', mounts),
  }
}
