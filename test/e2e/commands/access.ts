import { type Scenario, scenario } from './scenario.ts'

export const ACCESS: readonly Scenario[] = [
  scenario('role create', async c => {
    await c.ok('reader --right view', /^reader\n$/)
    await c.fails('odd --right nope', /nope/)
  }),
  scenario('role ls', async c => {
    await c.ok('', /reader/)
    await c.failsWithoutDaemon()
  }),
  scenario('user create', async c => {
    await c.ok('ada --role reader --password-file -', /ada/, { input: 'correct horse battery' })
    await c.fails('bob --role nope', /nope/)
  }),
  scenario('user ls', async c => {
    await c.ok('', /ada +reader/)
    await c.failsWithoutDaemon()
  }),
  scenario('user update', async c => {
    await c.ok('ada --remove-password', /ada/)
    await c.fails('nope --role reader', /nope/)
  }),
  scenario('user cert', async c => {
    await c.ok(`ada --out ${c.path('')}`, /docker context create/)
    await c.fails(`nope --out ${c.path('')}`, /nope/)
  }),
  scenario('ui', async c => {
    await c.ok('', /^https:.*#code=/)
    await c.fails('', /serves no console/, { on: c.h3 })
  }),
  scenario('token create', async c => {
    await c.ok('ci --role reader', /^\S{40,}\n/)
    await c.misused('ci', /--role or --user/)
  }),
  scenario('token ls', async c => {
    await c.ok('', /\bci\b/)
    await c.failsWithoutDaemon()
  }),
  scenario('token rm', async c => {
    await c.ok('ci', /ci/)
    await c.fails('nope', /nope/)
  }),
  scenario('user rm', async c => {
    await c.ok('ada', /^ada\n$/)
    await c.fails('ada', /ada/)
  }),
  scenario('role rm', async c => {
    await c.ok('reader', /^reader\n$/)
    await c.fails('reader', /reader/)
  }),
  scenario('audit', async c => {
    await c.ok('', /reader/)
    await c.follows('--follow', /reader/)
    await c.misused('--tail 0', /--tail/)
  }),
]
