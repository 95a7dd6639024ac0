// Goal: a user who has only a password can change it, and can obtain a token and a certificate.
// Method: runs Chromium, skein and docker on the lab's client host against a manager that is not
// the leader.
import { realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { clusterFor } from '../support/e2e.ts'
import { browserFor, watchedPage } from '../web/browser.ts'
import { runProcess } from './commands/process.ts'

const cluster = await clusterFor(t, 'accounts', { hosts: 2 })
const { client } = cluster.lab
const [h1, h2] = [cluster.lab.host('h1'), cluster.lab.host('h2')]
const address = `${h2.address}:2443`

t.test('a user with a password can create a token and a certificate', async t => {
  const file = join(h1.dir, 'password')
  writeFileSync(file, 'first password')
  await cluster.run(h1, 'role', 'create', '--right', 'view', '--stack', 'shop', 'shop')
  await cluster.run(h1, 'user', 'create', '--role', 'shop', '--password-file', file, 'bob')
  await cluster.run(h1, 'token', 'create', '--role', 'admin', 'pipeline')

  const { page, faults } = await watchedPage(await browserFor(t, cluster.lab), [
    address,
    `${h1.address}:2443`,
  ])
  await page.goto(`https://${address}/`)
  await page.getByLabel('Name').fill('bob')
  await page.getByLabel('Password').fill('first password')
  await page.getByRole('button', { name: 'Log in' }).click()
  await page.getByRole('link', { name: 'bob' }).click()
  const dialog = page.getByRole('dialog')
  await page.getByRole('button', { name: 'Change password…' }).click()
  await dialog.getByLabel('Current password').fill('first password')
  await dialog.getByLabel('New password').fill('second password')
  await dialog.getByRole('button', { name: 'Save' }).click()
  await page.getByText('Password changed').waitFor()
  await page.getByRole('button', { name: 'Create token' }).click()
  await dialog.getByLabel('Name').fill('laptop')
  await dialog.getByRole('button', { name: 'Create' }).click()
  const token = /SKNUSR[\w-]+/.exec(await page.getByText(/SKNUSR/).innerText())?.[0] ?? ''
  t.same(faults, [])

  const env = { SKEIN_HOST: `https://${address}`, SKEIN_TOKEN: token }
  const skein = (...args: string[]) => runProcess(client, cluster.command(...args), { env })
  const out = join(client.dir, 'new', 'certs')
  t.match(await skein('user', 'cert', '--out', out), { exit: 0 })
  const docker = () =>
    runProcess(client, ['docker', '--tlsverify', '-H', `tcp://${address}`, 'service', 'ls'], {
      env: { DOCKER_CERT_PATH: out },
    })
  t.match(await docker(), { exit: 0 })
  const { stdout } = await skein('token', 'ls')
  t.match(stdout, /laptop +token +same as bob/)
  t.notMatch(stdout, /pipeline/)
  t.match(await skein('token', 'rm', 'laptop'), { exit: 0 })
  t.match(
    await docker(),
    { stderr: /log in again/ },
    'revoking the token also revokes the certificate',
  )
  t.notMatch(await cluster.run(h1, 'audit'), /(first|second) password/)
})

t.test('the daemon runs on the Node.js that the runner chose for this test', async t => {
  t.equal(realpathSync(`/proc/${cluster.daemonPid(h1)}/exe`), realpathSync(process.execPath))
})
