// Goal: built images run on every node when engines use the containerd image store (the default in
// Engine 29), and in clusters that mix both kinds of store. All tasks of a revision run the same
// image.
// Method: two hosts use the defaults of Engine 29 and one uses the defaults of Engine 28.
// compose.slow.test.ts covers clusters with identical engines.
import t from 'tap'
import { FROM_BUSYBOX } from '../../lab/images.ts'
import { clusterFor } from '../../support/e2e.ts'
import { buildsRunEverywhere } from './builds.ts'
import { revisionsRunOneVersion } from './image-versions.ts'

const cluster = await clusterFor(t, 'stores', { engine: ['29', '28', '29'] })
await buildsRunEverywhere(t, cluster)
await t.test('a plain build is copied with its name, and outlasts the next one', async t => {
  const [h1, h3] = [cluster.lab.host('h1'), cluster.lab.host('h3')]
  const build = async (text: string): Promise<string> => {
    const script = `printf '${FROM_BUSYBOX}\\nRUN echo ${text} > /text\\n' | docker build -q -t plain:1 -`
    t.equal((await h1.exec(['bash', '-ec', script], { timeoutMs: 120_000 })).code, 0)
    return h1.docker('images', '-q', 'plain:1')
  }
  const first = await build('one')
  await cluster.run(h1, 'service', 'create', '-d', '--name', 'plain', '--replicas', '0', 'plain:1')
  t.equal(await h1.docker('images', '-q', 'plain:1-skein'), first)
  await build('two')
  await t.resolves(h1.docker('image', 'inspect', first))
  const run = 'docker -H unix:///run/skein/skein.sock run --rm -e constraint:node.hostname==h3'
  t.equal((await h1.exec([...run.split(' '), 'plain:1', 'cat', '/text'])).stdout, 'two\n')
  await build('three')
  await cluster.run(h1, 'image', 'push', 'plain:1', 'h3')
  t.equal(await h3.docker('run', '--rm', '--network', 'none', 'plain:1', 'cat', '/text'), 'three')
  await cluster.run(h1, 'service', 'rm', 'plain')
})
await t.test('all tasks of a revision run one version', t => revisionsRunOneVersion(t, cluster))
