// A file that was exported without the "secrets" permission has placeholders for hidden values.
// They are replaced before anything is compared, so that they never count as a change.
import type { FieldPolicy } from '../../../../services/permissions/field.ts'
import {
  CONFIG_SPEC,
  NETWORK_SPEC,
  SECRET_SPEC,
  VOLUME_SPEC,
} from '../../../../services/permissions/specs.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { ownerOf } from '../../../state/owner.ts'
import type { ReadTx, Tables } from '../../../state/store/types.ts'
import { withErrorContext } from '../../admission/error-context.ts'
import { withHiddenValues } from '../../admission/service.ts'
import type { DeclaredResource, DeclaredStack } from '../model/declared.ts'

type PartKind = 'config' | 'network' | 'secret' | 'service' | 'volume'
type SpecOf<K extends PartKind> = NonNullable<Tables[K]['spec']>

/** @throws StatusError InvalidArgument for a placeholder that has no stored value in this stack */
export function withStoredValues(tx: ReadTx, declared: DeclaredStack): DeclaredStack {
  const stored = <K extends PartKind>(kind: K, name: string): SpecOf<K> | undefined =>
    tx.byName(kind, name).find(each => ownerOf(tx, kind, each) === declared.name)?.spec ?? undefined
  const restored = <K extends PartKind>(kind: K, fields: FieldPolicy<SpecOf<K>>, spec: SpecOf<K>) =>
    withErrorContext(
      `${kind} ${specName(spec)}`,
      () => fields.restore?.(spec, stored(kind, specName(spec))) ?? spec,
    )
  const parts = <K extends PartKind>(
    kind: K,
    fields: FieldPolicy<SpecOf<K>>,
    all: readonly DeclaredResource<SpecOf<K>>[],
  ) => all.map(part => ({ ...part, spec: part.spec && restored(kind, fields, part.spec) }))
  return {
    ...declared,
    networks: parts('network', NETWORK_SPEC, declared.networks),
    secrets: parts('secret', SECRET_SPEC, declared.secrets),
    configs: parts('config', CONFIG_SPEC, declared.configs),
    services: declared.services.map(each => ({
      ...each,
      spec: withHiddenValues(tx, each.spec, stored('service', specName(each.spec)) ?? null),
    })),
    // Only a volume with backups is written from this spec. The others are declared by mounts.
    volumes: declared.volumes.map(({ volume, newId }) => {
      const spec = volume.backup && volume.spec && restored('volume', VOLUME_SPEC, volume.spec)
      return { volume: spec ? { ...volume, spec } : volume, newId }
    }),
  }
}
