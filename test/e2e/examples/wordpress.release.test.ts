// Goal: deploy/examples/wordpress can be deployed unchanged from a remote client, and retains its
// data, which is stored at relative paths.
// Method: use three hosts and locally built substitutes for the public images.
import t from 'tap'
import { standIns } from '../../lab/stand-ins.ts'
import { clusterFor } from '../../support/e2e.ts'
import { untilServed } from '../../support/sites.ts'
import { verifyingBrowser } from '../../web/browser.ts'
import { Project } from './project.ts'
import { remoteAccess, runWithSkein } from './scenario.ts'
import { wordpressIn } from './wordpress.ts'

const { archive } = await standIns(line => t.comment(line))
const cluster = await clusterFor(t, 'wordpress', { archive })
const { lab } = cluster
const h1 = lab.host('h1')
const wordpress = wordpressIn(lab)

t.test('stores its data in volumes when deployed from a remote client', async t => {
  const { flags, env } = await remoteAccess(cluster)
  const project = new Project(lab, lab.client, 'wordpress', 'remote', env)
  await runWithSkein(t, cluster, wordpress, project, flags)
  t.strictSame(
    lab.hosts.filter(host => host.disk.exists(project.dir)).map(({ name }) => name),
    [],
    "no node has the client's project directory",
  )

  await t.test('Chromium opens it by name over HTTPS', async t => {
    project.append('.env', 'SITE_HOST=blog.test')
    const files = ['-f', 'compose.yaml', '-f', 'compose.https.yaml']
    t.match(await project.run(cluster.command(...flags, 'deploy', ...files)), 'https://blog.test')
    const rootPem = await cluster.run(h1, 'certificate', 'authority')
    await untilServed(lab, 'https://blog.test/wp-login.php', rootPem)
    const page = await (await verifyingBrowser(t, lab, { rootPem, node: h1 })).newPage()
    await page.goto('http://blog.test/wp-login.php', { waitUntil: 'domcontentloaded' })
    t.equal(page.url(), 'https://blog.test/wp-login.php')
    t.match(await page.title(), /Log In .* Test/)
  })
})
