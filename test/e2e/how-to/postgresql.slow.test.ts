// Goal: the how-to page takes PostgreSQL to a new major version and back, and loses no write.
// Method: one node follows the page with Django and real servers of versions 17 and 18, while a
// client keeps uploading photos. The images have the paths and volumes of the official ones.
import { readFileSync } from 'node:fs'
import t from 'tap'
import { POSTGRESQL_UPGRADE } from '../../lab/stand-ins.ts'
import { until } from '../../support/cluster.ts'
import { subnetOf } from '../../support/e2e.ts'
import { followPage } from '../../support/walkthrough/follow.ts'
import { DjangoShop } from './django-shop.ts'
import { UploadLoad } from './shop-site.ts'

const PAGE = 'docs/how-to/upgrade-postgresql.md'

const shop = await DjangoShop.up(t, 'postgresql', POSTGRESQL_UPGRADE)
const load = new UploadLoad([shop.site])
t.teardown(() => load.stop())

/** Applies the page's diff, in which each removed line is followed by its replacement. */
function edited(file: string): string {
  const page = readFileSync(new URL(`../../../${PAGE}`, import.meta.url), 'utf8')
  const changes = page.matchAll(/^-(.+)\n\+(.+)$/gm)
  return changes.reduce((text, [, old = '', line = '']) => text.replace(old, line), file)
}

/** A table that is much larger than a pipe's buffer, and is not all ASCII. */
const NOTES = `CREATE TABLE notes AS
  SELECT n, 'é' || md5(n::text) AS note FROM generate_series(1, 200000) n;
  GRANT SELECT ON notes TO analyst`
/** Reads the notes as a second role, over the network and with its password. */
const notesDigest = (): Promise<string> =>
  shop.run(`skein exec -e PGPASSWORD=secret shop_db psql -h db -U analyst -d shop \
    -Atc "SELECT md5(string_agg(note, '' ORDER BY n)) FROM notes"`)
const majorVersion = async (): Promise<string | undefined> =>
  (await shop.sql('SHOW server_version'))[0]?.split('.')[0]

t.test('upgrade PostgreSQL', async t => {
  let digest = ''
  let firstFile = ''
  let dumped: readonly string[] = []
  let upgraded: readonly string[] = []
  await followPage(t, PAGE, {
    subnet: subnetOf('postgresql'),
    terminals: { h1: shop.terminal },
    events: {
      'the shop is in use': async () => {
        await shop.run('skein exec shop_web python manage.py migrate')
        await shop.sql(`CREATE ROLE analyst LOGIN PASSWORD 'secret'; ${NOTES}`)
        await shop.sql('CREATE DATABASE reports')
        await shop.run('skein stack backup shop --to /mnt/backups')
        digest = await notesDigest()
        firstFile = shop.read('compose.yml')
        await load.start()
      },
      'somebody only changes the tag': async () => {
        shop.write('compose.yml', firstFile.replace('postgres:17', 'postgres:18'))
        t.match(await shop.terminal.type('skein deploy'), { code: 1, output: /a new VOLUME/ })
        t.equal(await majorVersion(), '17')
        const forced = await shop.terminal.type('skein deploy --force')
        t.comment(forced.output)
        t.match(forced, { code: 5, output: /no automatic rollback/ })
        await t.rejects(majorVersion(), 'the database is down')
        t.comment(await shop.run('skein stack rollback shop'))
        t.equal(await notesDigest(), digest)
        shop.write('compose.yml', firstFile)
      },
      'the reader edits the file': async () => {
        shop.write('compose.yml', edited(firstFile))
        const rows = await shop.run(`sed -n '/^COPY public.shop_product /,/^\\\\\\./p' ~/dump.sql`)
        dumped = rows.match(/photo-[\d-]+/g) ?? []
      },
      'the shop runs on the new version': async () => {
        t.equal(await majorVersion(), '18')
        const hasNewRows = async () => (await shop.photos()).length > dumped.length
        await until(hasNewRows, 30_000, () => 'version 18 accepts no upload')
        const { acknowledged } = await load.stop()
        upgraded = await shop.photos()
        t.ok(dumped.length > 0, `${dumped.length} of ${upgraded.length} photos were in the dump`)
        t.strictSame(
          acknowledged.filter(photo => !upgraded.includes(photo)),
          [],
          'no write is lost',
        )
        t.equal(await notesDigest(), digest, 'the other role has its password and its table')
        t.ok((await shop.sql('SELECT datname FROM pg_database')).includes('reports'))
        t.match(await shop.run('skein stack backup shop'), 'shop_db18')
      },
      'the shop is back on the old version': async () => {
        t.equal(await majorVersion(), '17')
        t.strictSame((await shop.photos()).toSorted(), dumped.toSorted())
        t.equal(await notesDigest(), digest)
        const kept = await shop.sql('SELECT photo FROM shop_product ORDER BY id', 'shop_new-db')
        t.strictSame(kept, upgraded, 'the newer rows can still be read')
        shop.write('compose.yml', firstFile)
      },
    },
  })
})

t.test('another attempt begins with an empty database', async t => {
  await shop.run('skein deploy -f compose.yml -f upgrade.yml')
  await t.rejects(shop.sql('SELECT 1', 'shop_new-db'), /database "shop" does not exist/)
  t.equal(await majorVersion(), '17')
})
