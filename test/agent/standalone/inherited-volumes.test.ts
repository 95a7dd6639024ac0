// Goal: a recreated container mounts the old one's anonymous volumes, however they are declared.
import t from 'tap'
import { withInheritedMounts } from '../../../agent/standalone/inherited-volumes.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { aTask } from '../builders.ts'

t.test('the volumes that the node has replace the anonymous mounts', async t => {
  const names = ['image', 'bind', 'mount', 'removed']
  const inheritedVolumes = Object.fromEntries(names.map(name => [`/${name}`, name]))
  const adapter = {
    inspectVolume: async (name: string) => {
      if (name === 'removed') throw new StatusError('NotFound', 'no such volume')
      return { driver: 'local', options: {}, path: '', labels: {} }
    },
  }
  const listed = { Type: 'volume', Target: '/mount/', VolumeOptions: { NoCopy: true } }
  const HostConfig = { Binds: ['named:/named', '/bind', '/removed'], Mounts: [listed] }
  const task = aTask({ storage: { inheritedVolumes } })
  t.strictSame(await withInheritedMounts(adapter, task, { Image: 'box:1', HostConfig }), {
    Image: 'box:1',
    HostConfig: {
      Binds: ['named:/named', '/removed'],
      Mounts: [
        { Type: 'volume', Target: '/image', Source: 'image' },
        { Type: 'volume', Target: '/bind', Source: 'bind' },
        { ...listed, Source: 'mount' },
      ],
    },
  })
})
