/** The tests boot the guest of the quick start. */
export { guestImage } from '../../cli/guest/guest.ts';
