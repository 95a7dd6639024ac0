// Goal: builds run on every node when engines store images in containerd, as Engine 29 does by
// default, and in clusters with both kinds of store. All tasks of a revision run the same image.
// Method: two hosts with the defaults of Engine 29 and one with those of 28. compose.test.ts covers
// engines of the same kind.
import t from 'tap'
import { clusterFor } from '../../support/e2e.ts'
import { buildsRunEverywhere } from './builds.ts'
import { revisionsRunOneVersion } from './image-versions.ts'

const cluster = await clusterFor(t, 'stores', { engine: ['29', '28', '29'] })
await buildsRunEverywhere(t, cluster)
await t.test('all tasks of a revision run one version', t => revisionsRunOneVersion(t, cluster))
