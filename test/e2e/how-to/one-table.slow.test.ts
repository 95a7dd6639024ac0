// Goal: the how-to page gets one table back from a backup or a checkpoint, and keeps all other
// writes, the foreign keys and the sequence intact.
// Method: one node follows the page with real PostgreSQL. While the backup is used, a client keeps
// uploading photos to a Django application that has the same database.
import t from 'tap'
import { DJANGO_APPLICATION } from '../../lab/stand-ins.ts'
import { subnetOf } from '../../support/e2e.ts'
import { followPage } from '../../support/walkthrough/follow.ts'
import { DjangoShop } from './django-shop.ts'
import { UploadLoad } from './shop-site.ts'

const COMPOSE = `name: shop
services:
  web:
    build: .
    env_file: .env
    depends_on: { db: { condition: service_healthy } }
    x-skein: { routes: ["shop.internal:8000"] }
  db:
    image: postgres:17
    environment: { POSTGRES_USER: shop, POSTGRES_PASSWORD: "\${DB_PASSWORD}" }
    volumes: [db:/var/lib/postgresql/data]
    healthcheck: { test: pg_isready -h localhost -U shop, interval: 2s, start_period: 1m }
volumes: { db: {} }
x-skein: { checkpoint: true }
`
/** Customers 1 to 90 have an order. */
const TABLES = `
  CREATE TABLE customers (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, email text UNIQUE);
  CREATE TABLE orders (id serial PRIMARY KEY, customer_id int REFERENCES customers ON DELETE CASCADE);
  INSERT INTO customers (email) SELECT n || '@example.com' FROM generate_series(1, 100) n;
  INSERT INTO orders (customer_id) SELECT generate_series(1, 90)`

const shop = await DjangoShop.up(t, 'one-table', DJANGO_APPLICATION)
const load = new UploadLoad([shop.site])
t.teardown(() => load.stop())

const rowsOf = (table: string): Promise<string[]> => shop.sql(`SELECT * FROM ${table} ORDER BY id`)

/** Adds a customer with an order. @returns the customer's ID */
async function signUp(email: string): Promise<number> {
  const [id] = await shop.sql(`
    WITH added AS (INSERT INTO customers (email) VALUES ('${email}') RETURNING id)
    INSERT INTO orders (customer_id) SELECT id FROM added RETURNING customer_id`)
  return Number(id)
}

/** The real IDs that a reader would type instead of those in the page. */
const ids = { backup: '', checkpoint: '' }
function withRealIds(text: string): string {
  const [, setAside = 's8rpxxb5'] = /set aside as checkpoint (\w+)/.exec(shop.screen) ?? []
  return text
    .replace('l20d0kd2', ids.backup)
    .replace('y74r2z9w', ids.checkpoint)
    .replace('s8rpxxb5', setAside)
}

t.test('restore one table', async t => {
  shop.write('compose.yml', COMPOSE)
  await shop.run('skein deploy && skein exec shop_web python manage.py migrate')
  await shop.sql(TABLES)
  await load.start()
  await shop.run('skein stack backup shop --to /mnt/backups')
  ids.backup = await shop.run('skein stack backups -q shop | head -1')
  const backedUp = await rowsOf('customers')

  // A restored sequence may be up to 32 ahead, as after a crash. These IDs are beyond that.
  await shop.sql("INSERT INTO customers (email) SELECT n || '@new' FROM generate_series(1, 50) n")
  await signUp('after-the-backup@example.com')
  await shop.sql("UPDATE customers SET email = 'moved@example.com' WHERE id = 50")
  let [customers, orders] = [await rowsOf('customers'), await rowsOf('orders')]
  await shop.sql(`DELETE FROM customers WHERE id BETWEEN 91 AND 100;
    UPDATE customers SET email = NULL WHERE id <= 5`)

  await followPage(t, 'docs/how-to/restore-one-table.md', {
    subnet: subnetOf('one-table'),
    terminals: { h1: shop.terminal },
    adapt: withRealIds,
    events: {
      'the rows are back': async () => {
        t.strictSame(await rowsOf('customers'), customers, 'with the changes since the backup')
        t.strictSame(await rowsOf('orders'), orders)
        t.equal(await signUp('after-the-restore@example.com'), 152)
        const { acknowledged, failures } = await load.stop()
        t.strictSame(failures, [], 'no request has failed')
        t.ok(acknowledged.length > 0)
        t.strictSame(await shop.photos(), acknowledged, 'no other table was rolled back')
      },
      'somebody drops the table': async () => {
        orders = await rowsOf('orders')
        await shop.sql('DROP TABLE customers CASCADE')
      },
      'the table is back': async () => {
        t.strictSame(await rowsOf('customers'), backedUp)
        t.strictSame(await rowsOf('orders'), orders)
        t.equal(await signUp('after-the-drop@example.com'), 153, 'no order passes to a stranger')
        await t.rejects(shop.sql('INSERT INTO orders (customer_id) VALUES (999)'), /foreign key/)
      },
      'a release damages the table': async () => {
        t.notMatch(await shop.run('skein volume ls'), 'past_')
        customers = await rowsOf('customers')
        shop.write('release.txt', '2')
        ids.checkpoint = /Took checkpoint (\w+)/.exec(await shop.run('skein deploy'))?.[1] ?? ''
        await shop.sql('UPDATE customers SET email = NULL')
        await signUp('after-the-checkpoint@example.com')
        orders = await rowsOf('orders')
      },
    },
  })

  const exported = await shop.run('tail -n +2 ~/customers.csv | tr , "|" | sort -n')
  t.strictSame(exported.split('\n'), customers, "the file has the checkpoint's rows")
  t.strictSame(await rowsOf('orders'), orders, 'the stack has its current data again')
  t.strictSame(await shop.photos(), (await load.stop()).acknowledged)
})
