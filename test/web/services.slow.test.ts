// Goal: from the overview and a service's page, a user can fix a missing variable and a pending
// task without the command line, and environment values stay masked until revealed.
// Method: drive Chromium against the simulated cluster.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { browserFor, watchedPage } from './browser.ts'
import { Harbour } from './harbour.ts'
import { servedHost } from './served.ts'

const file = (password: string): string => `name: app
services:
  web:
    image: web:1
    ports: ['8080:80', '53:53/udp']
    environment: { PASSWORD: ${password} }
  worker:
    image: worker:1
  train:
    image: train:1
    deploy: { placement: { constraints: [node.labels.gpu == true] } }
`

t.test('problems are fixed with buttons', async t => {
  const harbour = await Harbour.bare()
  const { world } = harbour
  await world.store.update(tx =>
    tx.create(
      'network',
      make(v1.Network, {
        id: 'ingress',
        spec: { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true },
      }),
    ),
  )
  world.agent('h1').outcome = ({ serviceName }) =>
    serviceName === 'app_worker' ? TaskState.FAILED : TaskState.RUNNING
  for (const password of ['first-secret', 'second-secret']) {
    await harbour.deploy(file(password))
    await world.run(30_000)
  }
  await world.store.update(tx => {
    const container = make(v1.ContainerStatus, {
      exitCode: 1,
      lastLogLines: ['QUEUE_URL is not set'],
    })
    for (const task of tx.list('task'))
      if (task.status?.state === TaskState.FAILED)
        tx.update('task', { ...task, status: { ...task.status, container } })
  })
  const host = await servedHost(t, harbour)
  const { page, faults } = await watchedPage(await browserFor(t), [host])

  await page.goto(`http://${host}/`)
  const setVariable = page.getByRole('link', { name: 'Set QUEUE_URL' })
  t.match(await setVariable.getAttribute('href'), /^#\/services\/\w+\/edit\?env=QUEUE_URL$/)
  await page.getByRole('button', { name: 'Add label gpu=true to h1…' }).click()
  await page.getByText('skein node update --label-add gpu=true h1').waitFor()
  await page.getByRole('button', { name: 'Add label', exact: true }).click()
  await page.getByText('h1: label gpu=true added').waitFor()
  t.has(
    world.store.view(tx => tx.get('node', 'h1')?.spec?.annotations?.labels),
    { gpu: 'true' },
  )

  await page.goto(`http://${host}/#/services/app_web`)
  await page.getByRole('table', { name: 'Tasks' }).waitFor()
  t.same(await page.locator('.port-links a').allTextContents(), ['8080 → 80'])
  await page.getByRole('link', { name: 'Revisions' }).click()
  await page.getByRole('table', { name: 'Revisions' }).waitFor()
  t.notMatch(await page.content(), /(first|second)-secret/)
  await page
    .getByRole('table', { name: 'Revisions' })
    .getByRole('button', { name: 'Reveal values' })
    .click()
  await page.getByText('PASSWORD=first-secret → PASSWORD=second-secret').waitFor()
  await page.getByRole('link', { name: 'Settings' }).click()
  await page.getByRole('heading', { name: 'Environment' }).waitFor()
  t.notMatch(await page.content(), /(first|second)-secret/)
  await page.getByRole('button', { name: 'Reveal values' }).click()
  await page.getByText('PASSWORD=second-secret', { exact: true }).waitFor()

  await page.goto(`http://${host}/#/services/app_worker`)
  await page.getByRole('heading', { name: 'Last log lines of app_worker.1' }).waitFor()
  await setVariable.click()
  await page.getByText('Add variable QUEUE_URL').waitFor()
  t.same(faults, [])
})
