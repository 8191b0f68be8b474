/**
 * What the attributes of an ATA disk say about its health. They go by the names in smartmontools' drivedb.h, because makers
 * use the numbers differently. A test holds this table against that file, and gives the reason for each name that is left out.
 */

export interface AtaAttribute {
  readonly id: number | undefined;
  /** The normalised value, which as a rule falls from 100. Some disks have none. */
  readonly value: number | undefined;
  /** The raw value as smartctl prints it. It begins with the counter that the name means. */
  readonly raw: string;
  /** The disk's entry in drivedb.h. */
  readonly family: string;
}

/** Errors, sectors or blocks, and the percentage of the endurance that is used. */
export type AtaMeasure = 'unreadable' | 'remapped' | 'wear';

interface AtaRule {
  readonly measure: AtaMeasure;
  /** Separated by white space. */
  readonly names: string;
  read(attribute: AtaAttribute): number;
}

const count = ({ raw }: AtaAttribute): number => Number.parseInt(raw, 10) || 0;
const isPercentage = (number: number): boolean => number > 0 && number <= 100;

/** A disk that does not keep an attribute leaves both values at 0. */
const wearByValue = (attribute: AtaAttribute): number =>
  attribute.value === 0 && count(attribute) === 0 ? 0 : 100 - (attribute.value ?? 100);

/** Some disks lower both values. Others keep the normalised one at 100 or 0, and lower the raw one. */
const wearByEither = (attribute: AtaAttribute): number => {
  const [value = 0, raw] = [attribute.value, count(attribute)];
  if (value > 0 && value < 100) return 100 - value;
  if (isPercentage(raw)) return 100 - raw;
  return value === 0 && raw === 0 ? 100 : 0;
};

const wearByLifeLeft = (attribute: AtaAttribute): number => {
  const [value = 100, raw] = [attribute.value, count(attribute)];
  // Phison's controllers keep the value at 100 or count it up. Under others, a low raw value can be a flag.
  if (isPercentage(raw)) return 100 - (attribute.family.startsWith('Phison') ? raw : Math.max(value, raw));
  return 100 - value;
};

/** Western Digital and SanDisk count it up under the number 230, and repeat it in the raw value's first byte. */
const wearByIndicator = (attribute: AtaAttribute): number => {
  const { id, value = 0, raw } = attribute;
  if (id !== 230) return wearByValue(attribute);
  return raw.startsWith('0x') && Number(raw.slice(0, 4)) === value ? value : 0;
};

const rules: readonly AtaRule[] = [
  {
    measure: 'unreadable',
    read: count,
    names: `Current_Pending_Sector Int_Data_Path_Prot_Unc Lifetime_UECC_Ct Offline_Scan_UNC_SectCt Offline_UErr_Media_Scan
      Offline_Uncorrectable Pending_Sector_Count Reported_UE_Counts Reported_Uncorr_Errors Reported_Uncorrect SATA_UNC_Count
      Total_Offl_Uncorrectabl Total_Pending_Sectors Total_Unc_NAND_Reads Total_Unc_Read_Failures UECC_Ct UECC_Sector_Count
      Uncor_Read_Error_Ct Uncorrectable_ECC_Cnt Uncorrectable_ECC_Ct Uncorrectable_Err_Ct Uncorrectable_Error_Cnt
      Uncorrectable_Sector_Ct Uncorrectable_Sectors`,
  },
  {
    measure: 'unreadable',
    // On a healthy Crucial MX500 it flips between 0 and 1.
    read: (attribute) => (count(attribute) > 1 ? count(attribute) : 0),
    names: 'Current_Pending_ECC_Cnt',
  },
  {
    measure: 'remapped',
    read: count,
    names: `Added_Bad_Flash_Blk_Ct Erase_Failure_Blk_Ct Grown_Bad_Block_Count Grown_Bad_Block_Ct Grown_Bad_Blocks Grown_Failing_Block_Ct
      Later_Bad_Block_Count Lifetime_Retried_Blk_Ct New_Bad_Blk_Cnt New_Bad_Blk_Count New_Bad_Block_Count
      Program_Failure_Blk_Ct Read_Failure_Blk_Ct Realloc_Flash_Blocks_Ct Reallocate_NAND_Blk_Cnt Reallocated_Block_Count
      Reallocated_Sector_Ct Retired_Block_Count Retried_Blk_Ct Runtime_Invalid_Blk_Cnt Total_Later_Bad_Blk_Ct`,
  },
  {
    measure: 'remapped',
    // Under other numbers they pack three counters, or count a hard disk's trouble with its cable.
    read: (attribute) => (attribute.id === 5 ? count(attribute) : 0),
    names: 'Later_Bad_Block Runtime_Bad_Block',
  },
  {
    measure: 'wear',
    read: wearByValue,
    names: 'Percent_Lifetime_Remain SSD_LifeLeft(0.01%) Wear_Leveling_Count',
  },
  {
    measure: 'wear',
    read: wearByEither,
    names: `DriveLife_Remaining% Drive_Life_Remaining% Life_Remaining_Percent Lifetime_Left Lifetime_Remaining%
      PCT_Life_Remaining Perc_Rated_Life_Remain Percent_Life_Remaining Remaining_Life Remaining_Lifetime_Perc
      SSD_Life_Left_Perc SSD_Remaining_Life_Perc Sys_Percent_Life_Remain`,
  },
  {
    measure: 'wear',
    // It goes on beyond 100. More than a byte is no percentage.
    read: (attribute) => (count(attribute) <= 0xff ? count(attribute) : 0),
    names: 'DriveLife_Used% Drive_Life_Used% Perc_Rated_Life_Used Percent_Life_Used Percent_Lifetime_Used',
  },
  { measure: 'wear', read: wearByLifeLeft, names: 'SSD_Life_Left' },
  { measure: 'wear', read: wearByIndicator, names: 'Media_Wearout_Indicator' },
];

export const ataRules: ReadonlyMap<string, AtaRule> = new Map(
  rules.flatMap((rule) => rule.names.split(/\s+/).map((name) => [name, rule])),
);
