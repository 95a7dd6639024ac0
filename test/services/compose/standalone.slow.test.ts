// Goal: Compose accepts the export of every key, and reads the values that the stack has.
// Method: deploy to an in-memory manager, export with each role, and run `docker compose config`.
import { join } from 'node:path'
import t from 'tap'
import { findPath } from '../../../cli/find-path.ts'
import { readProject } from '../../../cli/stack/file.ts'
import { ROLES, stackConsole } from '../../compose/round-trip.ts'
import { skeinFiles } from '../../compose/skein-model.ts'
import { composeErrors, exportedConfig } from '../../compose/standalone.ts'

for (const sample of ['every-key', 'exported'])
  t.test(`Compose accepts the export of ${sample}`, { timeout: 120_000 }, async t => {
    const manager = await stackConsole(t)
    const file = join(import.meta.dirname, '../../compose', sample, 'compose.yaml')
    const files = await skeinFiles({ files: [file], env: { HOME: '/home/user' } }, findPath)
    const { stack } = readProject(files, undefined)
    await manager.createExternals(stack)
    await manager.deployFiles(stack, files.options)
    for (const role of ROLES) t.strictSame(await composeErrors(manager, role, stack.name), [], role)
  })

t.test('values survive interpolation, and hidden ones stop Compose', async t => {
  const manager = await stackConsole(t)
  const text = `name: shop
services:
  db: { image: "db:1", command: [echo, "$$HOME"], environment: { PASSWORD: "a$$b$\${c} {{x}}" } }`
  await manager.deployAs('admin', text)
  const { document } = await exportedConfig(manager, 'admin', 'shop', { HOME: '/root', b: 'b' })
  const db = { command: ['echo', '$HOME'], environment: { PASSWORD: 'a$b${c} {{x}}' } }
  t.hasStrict(document, { services: { db: { ...db, restart: 'on-failure' } } })
  await t.rejects(exportedConfig(manager, 'shop', 'shop', {}), /PASSWORD|SKEIN_HIDDEN_VALUE/)
})
