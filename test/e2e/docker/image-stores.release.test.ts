// Goal: built images run on every node when engines use the containerd image store (the default in
// Engine 29), and in clusters that mix both kinds of store. All tasks of a revision run the same
// image.
// Method: two hosts use the defaults of Engine 29 and one uses the defaults of Engine 28.
// compose.slow.test.ts covers clusters with identical engines.
import t from 'tap'
import { clusterFor } from '../../support/e2e.ts'
import { buildsRunEverywhere } from './builds.ts'
import { revisionsRunOneVersion } from './image-versions.ts'

const cluster = await clusterFor(t, 'stores', { engine: ['29', '28', '29'] })
await buildsRunEverywhere(t, cluster)
await t.test('all tasks of a revision run one version', t => revisionsRunOneVersion(t, cluster))
