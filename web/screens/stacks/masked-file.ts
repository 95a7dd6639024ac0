// Masks the free-form values in a Compose file, so that they are not on screen by accident.
import { yamlLanguage } from '@codemirror/lang-yaml'
import { MASK } from '../../../services/format/masking.ts'

const VALUE = /^(?:Literal|QuotedLiteral|BlockLiteral|Comment)$/
const PRIVATE_KEY =
  /\b(?:environment|command|entrypoint|test|before|after|labels|options|driver_opts|\w+_headers)\b/

export const hasPrivateKey = (text: string): boolean => PRIVATE_KEY.test(text)

/**
 * Masks the values and comments under the keys whose values are hidden from other users. Anchored
 * nodes are masked as well, because those keys may refer to them.
 */
export function maskedFile(text: string): string {
  let [masked, copiedTo, privateTo] = ['', 0, 0]
  yamlLanguage.parser.parse(text).iterate({
    enter({ name, from, to, node }) {
      const source = (): string => text.slice(from, to)
      const isPrivate =
        name === 'Key' && PRIVATE_KEY.exec(source().replace(/^["']/, ''))?.index === 0
      if (isPrivate || name === 'Anchor') privateTo = Math.max(privateTo, node.parent?.to ?? 0)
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
