/**
 * The notices that only a publisher shows.
 * @module
 */
/** @import { Notice, Problem } from '../problem.js' */
import { noticeFor } from '../problem.js';

/** @type {Notice} */
export const REPLACED = {
  title: 'The gateway keeps ending this publication.',
  detail: 'Another publisher of the same name may be taking its place.',
  next: 'Stop the other one or choose another publication name, then go live again.',
};

/** @param {Problem} problem @returns {Notice} */
export function noticeForPublisher(problem) {
  const notice = noticeFor(problem, 'publish');
  return problem.problem === 'room-encrypted' ? { ...notice, detail: 'This page cannot encrypt, so it has sent nothing.' } : notice;
}
