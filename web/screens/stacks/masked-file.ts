// Masks the environment values in a Compose file, so that they are not on screen by accident.
import { yamlLanguage } from '@codemirror/lang-yaml'
import { MASK } from '../../../services/format/masking.ts'

const VALUE = /^(?:Literal|QuotedLiteral|BlockLiteral|Comment)$/

/**
 * Masks the values and comments under every `environment` key. Anchored nodes are masked as well,
 * because an environment may refer to them.
 */
export function maskedFile(text: string): string {
  let [masked, copiedTo, privateTo] = ['', 0, 0]
  yamlLanguage.parser.parse(text).iterate({
    enter({ name, from, to, node }) {
      const source = (): string => text.slice(from, to)
      const isEnvironment = name === 'Key' && /^["']?environment\b/.test(source())
      if (isEnvironment || name === 'Anchor') privateTo = Math.max(privateTo, node.parent?.to ?? 0)
      // A comment at the end of a block is outside the block's node.
      if (name === 'Comment' && privateTo > 0 && text.slice(privateTo, from).trim() === '')
        privateTo = Math.max(privateTo, to)
      if (from >= privateTo || !VALUE.test(name)) return name !== 'Key'
      const isEntry = /^(?:Item|FlowSequence)$/.test(node.parent?.name ?? '')
      const [variable = ''] = (isEntry && /^["']?[\w.-]+=/.exec(source())) || []
      masked += text.slice(copiedTo, from) + (name === 'Comment' ? '# ' : variable) + MASK
      copiedTo = from + source().trimEnd().length
      return false
    },
  })
  return masked + text.slice(copiedTo)
}
