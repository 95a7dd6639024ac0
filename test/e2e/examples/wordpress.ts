// Installs WordPress, creates a post and uploads a file over HTTP.
import type { Host, Lab } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import { curl } from './project.ts'
import type { Application } from './scenario.ts'

/** An upload size that PHP rejects unless config/uploads.ini is applied. */
const UPLOAD_BYTES = 3_000_000
const PASSWORD = 'correct-horse-battery'

const site = (via: Host): string => `http://${via.address}:8080`
const api = (via: Host, route: string): string => `${site(via)}/?rest_route=/wp/v2/${route}`
const form = (fields: Readonly<Record<string, string>>): string[] =>
  Object.entries(fields).flatMap(([key, value]) => ['--data-urlencode', `${key}=${value}`])

export const wordpressIn = (lab: Lab): Application => ({
  service: 'wordpress',
  databaseConfig: 'config/mariadb/tuning.cnf',
  writableConfig: {
    file: 'config/uploads.ini',
    target: '/usr/local/etc/php/conf.d/uploads.ini',
    comment: '; edited',
  },
  dumps: '/backups',
  async write(via, mark) {
    const installer = `${site(via)}/wp-admin/install.php`
    await until(
      async () => (await curl(lab, installer)).includes('weblog_title'),
      60_000,
      () => 'WordPress is not serving its installation page',
    )
    const admin = { user_name: 'admin', admin_email: 'admin@example.com' }
    const passwords = { admin_password: PASSWORD, admin_password2: PASSWORD }
    await curl(
      lab,
      ...form({ weblog_title: 'Test', ...admin, ...passwords }),
      `${installer}?step=2`,
    )
    const jar = `/home/${mark}.cookies`
    await curl(
      lab,
      '-c',
      jar,
      ...form({ log: 'admin', pwd: PASSWORD }),
      `${site(via)}/wp-login.php`,
    )
    const nonce = await curl(
      lab,
      '-b',
      jar,
      `${site(via)}/wp-admin/admin-ajax.php?action=rest-nonce`,
    )
    const session = ['-b', jar, '-H', `X-WP-Nonce: ${nonce}`]
    await curl(
      lab,
      ...session,
      ...form({ title: `row-${mark}`, status: 'publish' }),
      api(via, 'posts'),
    )
    lab.client.disk.write('/home/upload.txt', `file-${mark}\n`.padEnd(UPLOAD_BYTES, 'text\n'))
    await curl(lab, ...session, '-F', 'file=@/home/upload.txt', api(via, 'media'))
  },
  async read(via) {
    const posts = await curl(lab, api(via, 'posts'))
    const [upload] = JSON.parse(await curl(lab, api(via, 'media'))) as { source_url: string }[]
    return posts + (upload ? await curl(lab, '--range', '0-99', upload.source_url) : '')
  },
})
