// Goal: a container that mounts the time zone starts on a host that lacks one of the files.
// Method: filter a create request for hosts whose root is a directory.
import t from 'tap'
import { withoutMissingTimeZone } from '../../../agent/executor/docker/time-zone.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { silentLog } from '../../../runtime/log.ts'

const bodyOf = (...paths: string[]) => ({
  HostConfig: {
    Binds: paths.map(path => `${path}:${path}:ro`),
    Mounts: paths.map(path => ({ Type: 'bind', Source: path, Target: path, ReadOnly: true })),
  },
})

for (const [title, etc] of Object.entries({ missing: {}, 'a directory': { timezone: {} } }))
  t.test(`/etc/timezone is omitted if it is ${title}`, async t => {
    const hostPaths = systemHostPaths(t.testdir({ etc: { localtime: 'TZif', ...etc } }))
    const body = bodyOf('/etc/localtime', '/etc/timezone', '/srv')
    t.same(
      await withoutMissingTimeZone({ hostPaths, log: silentLog }, body),
      bodyOf('/etc/localtime', '/srv'),
    )
  })
