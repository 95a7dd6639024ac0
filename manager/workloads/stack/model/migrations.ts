import type { Service } from '../../../../proto/index.ts'
import { migrationNames, runsOnce } from '../../../../services/release/migrations.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import type { DeclaredStack } from './declared.ts'

/** Whether the service runs once, and a declared service waits for its completion. */
export function isMigration({ services }: DeclaredStack, service: Service): boolean {
  return (
    runsOnce(service.spec) && migrationNames(services.map(each => each.spec)).has(nameOf(service))
  )
}
