// Fields that several dialogs of the access pages share.
import { useId } from 'preact/hooks'
import type { Role } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { stacksText } from '../../model/roles.ts'
import type { Binding } from '../../parts/binding.ts'
import { TextField } from '../../parts/text-field.tsx'
import './access.css'

export interface RoleDialogProps {
  readonly roles: readonly Role[]
  /** Reloads the page's data. */
  readonly done: () => void
}

type ChoiceProps = Binding<readonly string[]>

/** A group of checkboxes, each with a description. */
export function Choices({
  legend,
  options,
  value: chosen,
  change,
}: ChoiceProps & {
  readonly legend: string
  readonly options: readonly (readonly [name: string, description: string])[]
}) {
  const id = useId()
  // The command line accepts role names in any case.
  const others = (name: string): readonly string[] =>
    chosen.filter(each => each.toLowerCase() !== name.toLowerCase())
  return (
    <fieldset class="choices">
      <legend>{legend}</legend>
      {options.map(([name, description], at) => (
        <div key={name}>
          <label class="check">
            <input
              type="checkbox"
              aria-describedby={`${id}-${at}`}
              checked={others(name).length < chosen.length}
              onChange={({ currentTarget }) =>
                change(currentTarget.checked ? [...chosen, name] : others(name))
              }
            />
            {name}
          </label>
          <small id={`${id}-${at}`} class="soft">
            {description}
          </small>
        </div>
      ))}
    </fieldset>
  )
}

export function RoleChoice({ roles, ...props }: ChoiceProps & Pick<RoleDialogProps, 'roles'>) {
  const describe = ({ spec }: Role): string =>
    `${spec?.rights.join(', ')} on ${stacksText(spec?.stacks ?? [])}`
  const options = roles.map(role => [nameOf(role), describe(role)] as const)
  return <Choices legend="Roles" options={options} {...props} />
}

export function Password({
  label = 'Password',
  autocomplete = 'new-password',
  ...props
}: Binding<string> & {
  readonly label?: string
  readonly autocomplete?: 'current-password' | 'new-password'
}) {
  return <TextField label={label} type="password" required autocomplete={autocomplete} {...props} />
}

export function Badges({ names = [] }: { readonly names: readonly string[] | undefined }) {
  return (
    <span class="badges">
      {names.map(name => (
        <span key={name} class="badge">
          {name}
        </span>
      ))}
    </span>
  )
}
