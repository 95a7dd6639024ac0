import { Play } from 'lucide-preact'
import {
  autoscaleText,
  decisionText,
  resumeCommand,
} from '../../../services/service/autoscale-text.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { resumeAutoscaling } from '../../live/edit.ts'
import { stackOf } from '../../model/rights.ts'
import type { ServiceView } from '../../model/service.ts'
import { Action } from '../../parts/action.tsx'
import { Allowed } from '../../parts/allowed.tsx'
import { Section } from '../../parts/section.tsx'
import { Ago } from '../../parts/time.tsx'

/** A service's autoscaling settings and latest decisions. */
export function Autoscaling({ service, name }: Pick<ServiceView, 'service' | 'name'>) {
  const { spec, scaling } = service
  if (!spec?.autoscale) return null
  const resume = spec.autoscale.suspended && (
    <Allowed right="deploy" stacks={[stackOf(service)]}>
      <Action
        label="Resume…"
        icon={Play}
        title={`Resume autoscaling of ${name}`}
        command={resumeCommand(name)}
        run={() => resumeAutoscaling(service).then(() => `${name}: autoscaling resumed`)}
      >
        <p>The number of tasks will follow the load again.</p>
      </Action>
    </Allowed>
  )
  return (
    <Section title="Autoscaling" actions={resume}>
      <p>{capitalize(autoscaleText(spec.autoscale))}</p>
      {scaling?.blockedBy && <p class="notice">{capitalize(scaling.blockedBy)}</p>}
      {scaling?.decisions.toReversed().map(decision => (
        <p key={decision.lastVersion} class="soft">
          <Ago atMs={decision.atMs} />, {decisionText(decision)}
        </p>
      ))}
    </Section>
  )
}
