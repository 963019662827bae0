/**
 * How /admin names the verdicts about a room's stream.
 * @module
 */

export const VERDICTS = {
  good: { label: 'Healthy', tone: 'good' },
  offline: { label: 'Off air', tone: '' },
  encoder: { label: 'Encoder problem', tone: 'bad' },
  node: { label: 'Node overloaded', tone: 'bad' },
  viewers: { label: 'Problems at viewers', tone: 'bad' },
};

/** The verdict `encoder` while viewers notice nothing. */
export const REPAIRED = { label: 'Encoder problem, repaired so far', tone: 'warn' };
