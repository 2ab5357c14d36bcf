/**
 * @module
 * Assigns each key an owner by rendezvous hashing (Thaler and Ravishankar, "A Name-Based Mapping Scheme for
 * Rendezvous"). Each member's id is hashed with the key, and the highest hash wins. So adding or removing a member
 * moves only its own share.
 *
 * Nodes agree as long as they know the same members. If they do not, a key is loaded once more.
 */

/** Undefined if there are no members. Their order does not matter. */
export function ownerOf<Member extends { readonly id: string }>(
  key: string,
  members: readonly Member[],
): Member | undefined {
  const keyHash = hashOf(key, 0);
  let owner: Member | undefined;
  let highest = -1;
  for (const member of members) {
    const weight = mixed(hashOf(member.id, keyHash));
    if (weight < highest || (weight === highest && owner !== undefined && member.id < owner.id)) continue;
    highest = weight;
    owner = member;
  }
  return owner;
}

/** FNV-1a over the character codes, from a seed. */
function hashOf(text: string, seed: number): number {
  let hash = 0x811c9dc5 ^ seed;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash;
}

/** The finalizer of MurmurHash3: every input bit affects every output bit. */
function mixed(hash: number): number {
  let bits = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
}
