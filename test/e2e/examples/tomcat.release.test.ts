// Goal: deploy/examples/tomcat runs unchanged and retains its data, which is stored at absolute
// paths under /opt.
// Method: use three hosts and locally built substitutes for the public images. The web application
// is installed on one host, and its JSP inserts rows and writes files.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { standIns } from '../../lab/stand-ins.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { curl, Project } from './project.ts'
import { type Application, remoteAccess, runWithCompose, runWithSkein } from './scenario.ts'

const { archive, root } = await standIns(line => t.comment(line))
const cluster = await clusterFor(t, 'tomcat', { archive })
const { lab } = cluster
const [h1, h3] = [lab.host('h1'), lab.host('h3')]

const site = (via: Host): string => `http://${via.address}:8081/`

const guestbook: Application = {
  service: 'tomcat',
  databaseConfig: 'config/mariadb/server.cnf',
  writableConfig: {
    file: 'config/context.xml',
    target: '/usr/local/tomcat/conf/context.xml',
    comment: '<!-- edited -->',
  },
  dumps: '/dumps',
  async write(via, mark) {
    await until(
      () => curl(lab, site(via)),
      60_000,
      () => 'the guest book is not responding',
    )
    await curl(lab, '--data', `author=row-${mark}&message=file-${mark}`, site(via))
  },
  read: via => curl(lab, site(via)),
}

/** Installs the web application as deploy/examples/README.md describes. */
function install(project: Project, host: Host, home: string): void {
  const webapp = `${home}/webapps/ROOT`
  host.disk.copy(project.host.disk.locate(`${project.dir}/webapp`), webapp)
  const driver = join(root, 'usr/share/java/mariadb-java-client.jar')
  host.disk.copy(driver, `${webapp}/WEB-INF/lib/mariadb-java-client.jar`)
}

async function checkHome(t: Test, project: Project, host: Host, home: string): Promise<void> {
  t.equal(
    (await project.container('tomcat')).host.name,
    host.name,
    'Tomcat runs on the host that has the webapps directory',
  )
  t.match(host.disk.list(`${home}/logs`).join(), /localhost_access_log/)
  t.match(host.disk.list(`${home}/dumps`).join(), /\.sql\.gz/)
  t.equal(host.disk.read(`${home}/data/files/1.txt`).startsWith('file-'), true)
  const database = (await project.container('db')).host
  t.ok(database.disk.exists(`${home}/data/mariadb/guestbook/entries.ibd`))
}

const local = new Project(lab, h1, 'tomcat', 'guestbook')
install(local, h1, '/opt/guestbook')

t.test('it runs with docker compose on one engine', t => runWithCompose(t, guestbook, local))

t.test('reuses the data that Compose left when deployed on a manager', async t => {
  await runWithSkein(t, cluster, guestbook, local)
  t.equal(
    (await guestbook.read(h1)).trim(),
    'row-compose: file-compose\nrow-guestbook: file-guestbook',
  )
  await checkHome(t, local, h1, '/opt/guestbook')
  await cluster.run(h1, 'stack', 'rm', local.name)
})

t.test(
  'finds the webapps directory and creates the other directories when deployed from a remote client',
  async t => {
    const { flags, env } = await remoteAccess(cluster)
    const home = '/opt/visitors'
    const project = new Project(lab, lab.client, 'tomcat', 'visitors', { ...env, APP_HOME: home })
    install(project, h3, home)
    await runWithSkein(t, cluster, guestbook, project, flags)
    await checkHome(t, project, h3, home)
  },
)
