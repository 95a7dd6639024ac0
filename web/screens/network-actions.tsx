import { Plus } from 'lucide-preact'
import type { Network } from '../../proto/index.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { control } from '../live/call.ts'
import { may } from '../live/permissions.ts'
import { cluster } from '../live/store.ts'
import { commandLine } from '../model/command-line.ts'
import { stackOf } from '../model/rights.ts'
import { Action, RemoveAction } from '../parts/action.tsx'
import { DeployNotice } from '../parts/deploy-notice.tsx'
import { CheckInput, TextInput, useDraft } from '../parts/inputs.tsx'
import { StackChoice, stackLabel, stackLabels } from '../parts/stack-choice.tsx'

export function CreateNetwork({ isPrimary = false }: { readonly isPrimary?: boolean }) {
  const encryptsByDefault = cluster.value?.spec?.encryptNetworks ?? false
  const { form, fields } = useDraft({
    name: '',
    stack: '',
    subnet: '',
    internal: false,
    attachable: true,
    encrypted: encryptsByDefault,
  })
  const { internal, attachable, encrypted } = form
  const [name, subnet] = [form.name.trim(), form.subnet.trim()]
  const isIpv6 = subnet.includes(':')
  const declinesEncryption = encryptsByDefault && !encrypted
  const flags = {
    '--subnet': subnet,
    '--ipv6': isIpv6,
    '--internal': internal,
    '--attachable': attachable,
    '--opt': declinesEncryption ? 'encrypted=false' : encrypted && 'encrypted',
    '--label': stackLabel(form.stack),
  }
  const spec = {
    annotations: { name, labels: stackLabels(form.stack) },
    driver: 'overlay',
    internal,
    attachable,
    encrypted,
    driverOptions: declinesEncryption ? { encrypted: 'false' } : {},
    ...(isIpv6
      ? { ipv6: true, ipv6Ipam: [{ subnet }] }
      : { ipam: subnet === '' ? [] : [{ subnet }] }),
  }
  return (
    <Action
      label="Create network"
      title="Create a network"
      verb="Create"
      icon={Plus}
      isPrimary={isPrimary}
      command={commandLine('skein network create', flags, name || 'NAME')}
      run={async () => {
        await control.createNetwork({ spec })
        return `${name}: created`
      }}
    >
      <TextInput label="Name" required {...fields.name} />
      <StackChoice {...fields.stack} />
      <TextInput
        label="Subnet"
        placeholder="10.20.0.0/24"
        hint="Leave empty to use a free subnet."
        {...fields.subnet}
      />
      <CheckInput
        label="Attachable"
        hint="Standalone containers can join the network."
        {...fields.attachable}
      />
      <CheckInput
        label="Encrypted"
        hint="Traffic between nodes is encrypted."
        {...fields.encrypted}
      />
      <CheckInput
        label="Internal"
        hint="The network has no route to the outside."
        {...fields.internal}
      />
    </Action>
  )
}

export function RemoveNetwork({ network }: { readonly network: Network }) {
  const name = nameOf(network)
  if (!may('deploy', stackOf(network))) return null
  return (
    <RemoveAction
      name={name}
      command={commandLine('skein network rm', {}, name)}
      remove={() => control.removeNetwork({ id: network.id })}
    >
      <p>No service uses this network. It cannot be removed while a container is attached.</p>
      <DeployNotice objects={[network]} />
    </RemoveAction>
  )
}
