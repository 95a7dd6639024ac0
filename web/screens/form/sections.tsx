// The cards of the form. A link can open the form at a card, as in `?section=routes`.
import type { ComponentChildren } from 'preact'
import { useContext } from 'preact/hooks'
import { PROTOCOLS } from '../../../services/format/ports.ts'
import { nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { named, nodes, tables } from '../../live/store.ts'
import { Section } from '../../parts/section.tsx'
import { aliasOf, defaultNetwork, fullName } from './fields.ts'
import { Controls, Field, Rows, Suggestions, TextField } from './inputs.tsx'
import type { FormContext } from './validate.ts'

type Choices = readonly (readonly [string, string])[]

const MODES: Choices = [
  ['replicated', 'Replicated'],
  ['global', 'Global (one task per node)'],
]
const RESTART_POLICIES: Choices = [
  ['unless-stopped', 'Unless stopped'],
  ['always', 'Always'],
  ['on-failure', 'On failure'],
  ['no', 'Never'],
]

/** Adds the current value to the choices if it is missing, so that it can be kept. */
function including(choices: Choices, value: string): Choices {
  return choices.some(([choice]) => choice === value) ? choices : [...choices, [value, value]]
}

export function Card({
  name,
  hint,
  children,
  ...section
}: Parameters<typeof Section>[0] & { readonly name: string; readonly hint?: ComponentChildren }) {
  return (
    <div id={`section-${name}`}>
      <Section {...section}>
        {hint && <p class="soft">{hint}</p>}
        {children}
      </Section>
    </div>
  )
}

export function General({ kind, isNew }: FormContext) {
  const { form, change } = useContext(Controls)
  const setStack = (stack: string): void => {
    const networks = form.networks.map(({ name }) => ({
      name: name === defaultNetwork(form.stack) ? defaultNetwork(stack) : name,
    }))
    change({ stack, networks })
  }
  const nameHint = aliasOf(form) === '' ? undefined : `The ${kind} will be named ${fullName(form)}.`
  return (
    <Card name="general" title="General">
      <div class="fields">
        {isNew && (
          <>
            <TextField name="name" hint={nameHint} />
            <TextField name="stack" set={setStack} list="stacks" placeholder="None" />
            <Suggestions id="stacks" values={[...tables.stack.value.values()].map(nameOf)} />
          </>
        )}
        <TextField name="image" isCode placeholder="nginx:1.27" />
        <TextField name="command" isCode acceptsLines placeholder="The image's default" />
        {kind === 'container' && (
          <TextField name="restart" choices={including(RESTART_POLICIES, form.restart)} />
        )}
        {kind === 'service' && isNew && <TextField name="mode" choices={MODES} />}
        {form.mode === 'replicated' && <TextField name="replicas" inputMode="numeric" />}
      </div>
    </Card>
  )
}

export function Connections({ kind, isNew, networks }: FormContext) {
  const { form } = useContext(Controls)
  const protocols = PROTOCOLS.map(name => [name, name.toUpperCase()] as const)
  const name = (isNew && aliasOf(form)) || form.name.trim()
  return (
    <>
      <Card
        name="routes"
        title="Routes"
        hint={`A route serves the ${kind} over HTTPS by host name.`}
      >
        <Rows list="routes" noun="route">
          {({ bind }) => (
            <>
              <Field label="Host name" placeholder="shop.example.com" {...bind('address')} />
              <Field
                label="Container port"
                placeholder="Detect"
                inputMode="numeric"
                {...bind('port')}
              />
            </>
          )}
        </Rows>
      </Card>
      <Card
        name="ports"
        title="Ports"
        hint="A published port is reachable from outside the cluster."
      >
        <Rows list="ports" noun="port">
          {({ bind }) => (
            <>
              <Field
                label="Published port"
                placeholder="Automatic"
                inputMode="numeric"
                {...bind('published')}
              />
              <Field label="Container port" inputMode="numeric" {...bind('target')} />
              <Field label="Protocol" choices={protocols} {...bind('protocol')} />
            </>
          )}
        </Rows>
      </Card>
      <Card
        name="networks"
        title="Networks"
        hint={
          <>
            Services and containers on the same network reach this {kind}{' '}
            {name === '' ? (
              'by its name'
            ) : (
              <>
                as <code>{name}</code>
              </>
            )}
            . A network that does not exist is created.
          </>
        }
      >
        <Rows list="networks" noun="network">
          {({ bind }) => <Field label="Network" list="networks" {...bind('name')} />}
        </Rows>
        <Suggestions
          id="networks"
          values={[...networks.keys()].filter(each => each !== 'ingress')}
        />
      </Card>
    </>
  )
}

export function Storage({ kind, secrets }: FormContext) {
  const choices: Choices = [
    ['', 'Select a secret'],
    ...[...secrets.keys()].map(name => [name, name] as const),
  ]
  return (
    <>
      <Card
        name="volumes"
        title="Volumes"
        hint="Data in a volume outlives the container. A volume that does not exist is created."
      >
        <Rows list="mounts" noun="volume">
          {({ row, update, bind }) => (
            <>
              <Field label="Volume or host path" isCode list="volumes" {...bind('source')} />
              <Field label="Path in container" isCode placeholder="/data" {...bind('target')} />
              <label class="check">
                <input
                  type="checkbox"
                  checked={row.isReadOnly}
                  onChange={event => update({ isReadOnly: event.currentTarget.checked })}
                />
                Read-only
              </label>
            </>
          )}
        </Rows>
        <Suggestions id="volumes" values={named('volume').map(nameOf)} />
      </Card>
      {kind === 'service' && (
        <Card name="secrets" title="Secrets" hint="Each secret is a file in /run/secrets.">
          <Rows list="secrets" noun="secret">
            {({ row, bind }) => (
              <>
                <Field label="Secret" choices={including(choices, row.name)} {...bind('name')} />
                <Field label="File name" isCode placeholder={row.name} {...bind('file')} />
              </>
            )}
          </Rows>
        </Card>
      )}
    </>
  )
}

export function Runtime({ kind }: FormContext) {
  const constraints = nodes.value.flatMap(node => [
    `node.hostname==${nodeName(node)}`,
    ...Object.entries(node.spec?.annotations?.labels ?? {}).map(
      ([key, value]) => `node.labels.${key}==${value}`,
    ),
  ])
  return (
    <>
      <Card
        name="resources"
        title="Resources"
        hint="For example, 0.5 CPUs and 512m or 2g of memory."
      >
        <div class="fields">
          <TextField name="limitCpu" placeholder="Unlimited" />
          <TextField name="limitMemory" placeholder="Unlimited" />
          {kind === 'service' && <TextField name="reserveCpu" placeholder="None" />}
          <TextField name="reserveMemory" placeholder="None" />
        </div>
      </Card>
      <Card name="health" title="Health check" hint="Empty fields use the image's settings.">
        <TextField name="healthCmd" isCode acceptsLines placeholder="curl -f http://localhost/" />
        <div class="fields narrow">
          <TextField name="healthInterval" placeholder="30s" />
          <TextField name="healthTimeout" placeholder="30s" />
          <TextField name="healthStartPeriod" placeholder="0s" />
          <TextField name="healthRetries" placeholder="3" inputMode="numeric" />
        </div>
      </Card>
      <Card
        name="placement"
        title="Placement"
        hint={`The ${kind} runs only on nodes that meet every constraint.`}
      >
        <Rows list="constraints" noun="constraint">
          {({ bind }) => (
            <Field
              label="Constraint"
              isCode
              list="constraints"
              placeholder="node.labels.zone==north"
              {...bind('expression')}
            />
          )}
        </Rows>
        <Suggestions
          id="constraints"
          values={['node.role==manager', 'node.role==worker', ...constraints]}
        />
      </Card>
    </>
  )
}
