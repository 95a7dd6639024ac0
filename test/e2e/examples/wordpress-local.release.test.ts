// Goal: deploy/examples/wordpress runs unchanged with Docker Compose and when it is deployed on a
// manager, and retains its data in the project directory.
// Method: use three hosts and locally built substitutes for the public images.
import t from 'tap'
import { standIns } from '../../lab/stand-ins.ts'
import { clusterFor } from '../../support/e2e.ts'
import { Project } from './project.ts'
import { runWithCompose, runWithSkein } from './scenario.ts'
import { wordpressIn } from './wordpress.ts'

const { archive } = await standIns(line => t.comment(line))
const cluster = await clusterFor(t, 'wp-local', { archive })
const { lab } = cluster
const h1 = lab.host('h1')
const wordpress = wordpressIn(lab)

t.test('it runs with docker compose on one engine', t =>
  runWithCompose(t, wordpress, new Project(lab, lab.host('h3'), 'wordpress', 'single')),
)

t.test('stores its data in the project directory when deployed on a manager', async t => {
  const project = new Project(lab, h1, 'wordpress', 'blog')
  await runWithSkein(t, cluster, wordpress, project)
  for (const path of ['data/mariadb/wordpress/wp_posts.ibd', 'data/wordpress/wp-content/uploads'])
    t.ok(h1.disk.exists(`${project.dir}/${path}`), path)
  t.match(h1.disk.list(`${project.dir}/backups`).join(), /\.sql\.gz/)
})
