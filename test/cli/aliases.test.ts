// Goal: a renamed flag sends the same request under its new name as under its previously released
// name.
// Method: run the commands against a stub API that records each request.
import t from 'tap'
import type { Api } from '../../cli/connection.ts'
import { programFor } from '../../cli/program.ts'
import { unusedContext } from '../support/built-commands.ts'

async function requestOf(line: string): Promise<unknown> {
  let sent: unknown
  const record = async (request: unknown): Promise<object> => {
    sent = request
    return { entries: [], silent: [] }
  }
  const api = { access: { createRole: record, listAudit: record } } as unknown as Api
  const context = { ...unusedContext(), connect: async () => api }
  const { program, words } = await programFor(context, line.split(' '))
  await program.parseAsync([...words], { from: 'user' })
  return sent
}

t.test('role create accepts --permission, --right, or both', async t => {
  for (const flags of [
    '--permission view --permission logs',
    '--right view --right logs',
    '--permission view --right logs',
  ])
    t.match(await requestOf(`role create ${flags} reader`), { spec: { rights: ['view', 'logs'] } })
})

t.test('--plan and --check select the same flags as their replacements', async t => {
  const flagsOf = async (line: string): Promise<object | undefined> => {
    const { program, called, words } = await programFor(unusedContext(), line.split(' '))
    called?.action(() => undefined)
    await program.parseAsync([...words], { from: 'user' })
    return called?.opts()
  }
  t.has(await flagsOf('node drain --plan n1'), { dryRun: true })
  t.has(await flagsOf('rebalance --plan'), { dryRun: true })
  t.has(await flagsOf('upgrade --check'), { dryRun: true, verify: true })
  t.has(await flagsOf('upgrade --verify'), { dryRun: true, verify: true })
  t.notHas(await flagsOf('upgrade --dry-run'), { verify: true })
})

t.test('audit accepts --failed or --refused', async t => {
  t.match(await requestOf('audit'), { refused: false })
  t.match(await requestOf('audit --failed'), { refused: true })
  t.match(await requestOf('audit --refused'), { refused: true })
})
