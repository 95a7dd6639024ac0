import type { Clock } from '../../runtime/clock.ts'
import { TimeSlicer } from '../../runtime/pace.ts'
import { sanitizeMetrics } from '../../runtime/text.ts'

type Labels = Readonly<Record<string, string>>

/** Sets the value of one time series. */
export type SetGauge = (name: string, help: string, value: number, labels?: Labels) => void

interface GaugeSeries {
  readonly help: string
  readonly labels: readonly string[]
  /** Gauge values, keyed by their encoded labels. */
  readonly values: Map<string, number>
}

/**
 * Encodes gauges in the Prometheus text format. This replaces prom-client's encoder, which
 * serializes a whole registry synchronously and blocks the process for half a second when there are
 * thousands of services.
 */
export class GaugeText {
  readonly gauges = new Map<string, GaugeSeries>()

  /**
   * Returns a setter for the time series of one object. Each series has the labels in `own`,
   * followed by the labels passed to the setter.
   */
  of(own: Labels): SetGauge {
    const shared = appendLabels('', own)
    return (name, help, value, labels = {}) => {
      const gauge = this.gauges.getOrInsertComputed(name, () => ({
        help,
        labels: Object.keys({ ...own, ...labels }),
        values: new Map(),
      }))
      const text = appendLabels(shared, labels)
      gauge.values.set(text === '' ? '' : `${text}}`, value)
    }
  }

  /** Returns the encoded text in chunks, yielding to the event loop between chunks. */
  async write(clock: Clock): Promise<readonly Uint8Array[]> {
    const parts: Uint8Array[] = []
    const pace = new TimeSlicer(clock)
    let text = ''
    for (const [name, { help, values }] of this.gauges) {
      text += `# HELP ${name} ${help}\n# TYPE ${name} gauge\n`
      for (const [labels, value] of values) {
        text += `${name}${labels} ${value}\n`
        if (!pace.isDue()) continue
        parts.push(Buffer.from(text))
        text = ''
        await pace.pause()
      }
    }
    return [...parts, Buffer.from(text)]
  }
}

/** Appends labels to an encoded label list whose closing brace has not been added yet. */
function appendLabels(start: string, labels: Labels): string {
  let text = start
  for (const name in labels)
    text += `${text === '' ? '{' : ','}${name}="${escaped(labels[name] ?? '')}"`
  return text
}

const SPECIAL = /[\\\n"]/g

function escaped(value: string): string {
  return sanitizeMetrics(value.replace(SPECIAL, found => (found === '\n' ? '\\n' : `\\${found}`)))
}
