import { Exit } from '../../../cli/failure.ts'
import { type Calls, type CommandScenario, scenario } from './scenario.ts'

/** Writes a compose file with three services. @returns its path */
function composeFile(c: Calls, image: string, extensionOfC: object = {}): string {
  const config = { monitor: '200ms' }
  const service = {
    image,
    init: true,
    command: ['sleep', '100000'],
    deploy: { update_config: config, rollback_config: config },
  }
  return c.file(
    'shop.yml',
    JSON.stringify({
      name: 'shop',
      services: { a: service, b: service, c: { ...service, 'x-skein': extensionOfC } },
    }),
  )
}

export const STACKS: readonly CommandScenario[] = [
  scenario('stack config', async c => {
    await c.ok(`-c ${composeFile(c, 'skein/tools:1')}`, /skein\/tools:1/)
    await c.fails(`-c ${c.path('nope.yml')}`, /nope\.yml/)
  }),
  scenario('deploy', async c => {
    const file = composeFile(c, 'skein/tools:1')
    await c.fails(`--dry-run --exit-code ${file}`, /shop_a/, { exit: Exit.CHANGES })
    await c.ok(file, /shop_c: 1 of 1/)
    await c.ok(`--name canary ${file}`, /canary is up\./)
    const manual = composeFile(c, 'skein/tools:2', { canary: { tasks: 1, bake: 'manual' } })
    const advice = /canary is awaiting promotion.*skein service promote canary_c/s
    await c.ok(`--atomic --name canary ${manual}`, advice)
  }),
  scenario('stack deploy', async c => {
    await c.ok(`-c ${composeFile(c, 'skein/tools:2')} shop`, /shop_c: 1 of 1/)
    await c.fails(`-c ${c.file('bad.yml', 'services: 1')} shop`, /services/)
    const failing = composeFile(c, 'skein/tools:1', { before: 'sh -c "exit 3"' })
    const outcome = /rolled back to revision 2: shop_c failed.*rollback succeeded/s
    await c.fails(`--atomic -c ${failing} shop`, outcome, { exit: Exit.ROLLED_BACK })
  }),
  scenario('stack ls', async c => {
    await c.ok('', /canary +3/)
    await c.failsWithoutDaemon()
  }),
  scenario('stack ps', async c => {
    await c.ok('shop', /shop_a\.1/)
    await c.fails('nope', /nope/)
  }),
  scenario('stack services', async c => {
    await c.ok('shop', /shop_a +replicated +1\/1/)
    await c.failsWithoutDaemon('shop')
  }),
  scenario('stack history', async c => {
    await c.ok('shop', /^3 .*rolled back to revision 2: shop_c failed/m)
    await c.fails('nope', /nope/)
  }),
  scenario('stack diff', async c => {
    await c.ok('shop 1 2', /tools:2/)
    await c.fails('shop 1 99', /99/)
  }),
  scenario('stack pin', async c => {
    await c.ok('shop 1', /shop/)
    await c.fails('shop 99', /99/)
  }),
  scenario('stack rollback', async c => {
    await c.ok('--to 1 shop', /shop_c: 1 of 1/)
    await c.ok('shop', /Rolling back to revision 4\n.*shop_c: 1 of 1/s)
    await c.fails('--to 1 nope', /nope/)
  }),
  scenario('stack checkpoint', async c => {
    const app = {
      image: 'skein/tools:1',
      init: true,
      command: ['sleep', '100000'],
      volumes: ['data:/data'],
    }
    const file = c.file('notes.yml', JSON.stringify({ services: { app }, volumes: { data: {} } }))
    await c.skein(`stack deploy -c ${file} notes`)
    await c.ok('notes', /Took checkpoint \w+ of stack revision 1 .*covered: notes_data on h\d/s)
    await c.skein('stack rollback --with-data --yes notes')
    const setAside = (await c.skein('stack checkpoints -q notes')).trim()
    await c.fails(`--remove ${setAside} notes`, /--yes/)
    await c.ok(
      `--remove ${setAside} --yes notes`,
      /This deletes the data that a rollback or restore set aside/,
    )
    await c.fails('shop', /no local data/)
  }),
  scenario('stack checkpoints', async c => {
    await c.ok('notes', /^ID +TAKEN[^\n]*\n$/)
    await c.skein('stack rm notes')
    await c.fails('nope', /nope/)
  }),
  scenario('restart', async c => {
    await c.ok('shop', /shop_c: 1 of 1/)
    await c.ok('shop_a', /shop_a: 1 of 1/)
    await c.fails('nope', /nope/)
  }),
  scenario('stack stop', async c => {
    await c.ok('shop', /^shop$/m)
    await c.fails('nope', /nope/)
  }),
  scenario('stack export', async c => {
    await c.ok(`--no-images shop ${c.path('exported')}`, /Exported shop to /)
    await c.fails(`shop ${c.path('exported')}`, /is not empty/)
  }),
  scenario('stack start', async c => {
    await c.ok('shop', /shop_c: 1 of 1/)
    await c.fails('nope', /nope/)
  }),
  scenario('stack purge-logs', async c => {
    await c.ok('shop', /^shop$/m)
    await c.fails('shop_a', /specify its stack, shop/)
  }),
  scenario('stack rm', async c => {
    await c.ok('shop canary', /Removing service shop_a/)
    await c.failsWithoutDaemon('shop')
  }),
]
