// Goal: the next build cannot take the last tag of a deployed image in the containerd store.
// Method: record the tag requests for images as each store reports them.
import { Readable } from 'node:stream'
import t from 'tap'
import type { Api } from '../../cli/connection.ts'
import { retainBuild } from '../../cli/stack/build-tags.ts'
import type { InspectedImage } from '../../services/docker/images/content.ts'

async function tagsOf(image: InspectedImage): Promise<readonly unknown[]> {
  const tags: unknown[] = []
  const docker = async (method: string, path: string) => {
    if (method === 'POST') tags.push(new URLSearchParams(path).get('tag'))
    return Readable.from([JSON.stringify(image)])
  }
  await retainBuild({ docker } as unknown as Api, 'sha256:a', 'registry:5000/web')
  return tags
}

t.test(
  'a build gets a second tag in every store, which also marks it as built by a deploy',
  async t => {
    t.same(await tagsOf({ GraphDriver: { Name: 'overlay2' } }), ['latest-skein'])
    t.same(await tagsOf({ GraphDriver: { Name: 'overlayfs' } }), ['latest-skein'])
    t.same(await tagsOf({ Descriptor: {} }), ['latest-skein'])
  },
)
