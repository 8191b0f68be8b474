/** Every attribute name in smartmontools' installed drive database is either judged, or left out for a reason. */
import { readFileSync } from 'node:fs';
import ava from 'ava';
import { ataRules } from '../../../agent/cluster/disks/ata-attributes.ts';
import { parseSmart } from '../../../agent/cluster/disks/smart.ts';
import { lacking, skipIf } from '../../skip.ts';

const test = skipIf(ava, lacking('smartmontools'));

/** A name with one of these words must be decided by itself. */
const alarming =
  /life|wear|endur|unc(?!lean|ompl)|uecc|_ue_|uerr|pending|realloc|retire|retried|remap|bad_(?!cluster)|invalid|grown|perc(?!ap)|health/i;

const leftOut = {
  'it includes the bad blocks from the factory': `Bad_Block_Cnt Bad_Block_Count Bad_Block_Rate Factory_Bad_Block_Count
    Factory_Bad_Block_Ct Initial_Bad_Block_Count Max_Bad_Block_Count Max_Bad_Blocks_per_Die Max_Bad_Blocks_Per_Die
    Min_Bad_Block/Die Total_Bad_Block Total_Bad_Block_Count Total_Bad_Blocks`,
  'it packs several counters, in an order that differs by firmware': `Bad_Bl_Ct_LATER_0_EARLY Bad_Blk_Ct_Erl/Lat
    Bad_Blk_Ct_Lat/Erl Bad_Block_Count_New/Tot Early/Later_Bad_Blck_Ct Lat_Bad_Blk_Era/Wri/Rea Later_Bad_Blk_Inf_R/W/E
    Later_Bad_Block_Info Perc_Write/Erase_Count Perc_Write/Erase_Ct_BC`,
  'the disk may have repaired these errors at its next level': `ECC_Uncorr_Error_Count Power_On_UECC_Err_Cnt
    Power_On_Uncorr_Err_Cnt Unc_Read_Error_Rate Unc_Soft_Read_Err_Rate Uncorr_Soft_Read_Err_Rt`,
  'it counts attempts, or moves of healthy blocks': `Dynamic_Remaps Read_Disturb_ReallocEvt Reallocated_Event_Count
    Tot_Blk_Remap_Pass_Cnt`,
  "it is a flag or a score without a known scale, which the disk's own verdict covers": `Bad_Block_Full_Flag Capacitor_Health
    Capacitor_Life Drv_Life_Protect_Status End_of_Life Endurance_Limit_Met Head_Health Head_Health_Score Life_Curve_Status
    Lifetime_Die_Failure_Ct MAMR_Health_Monitor NOR_Health Power_Fail_Health SSD_Health SSD_Health_Flags SuperCap_Health
    Thermal_Sensor_Health Uncorr_RECORD_Count`,
  "the disk's own verdict fails when its spare blocks run out":
    'Min_Spares_Remain_Perc Perc_Avail_Resrvd_Space Spares_Remaining_Perc',
  'it is the wear of one workload, or its spread over the blocks': `Timed_Workld_Media_Wear Wear_Delta_Avg_Max_Min
    Wear_Range_Delta Workld_Media_Wear_Indic`,
  'it measures use': `Current_TRIM_Percent Health_Check_Timer Lifetime_Nand_Gb Lifetime_NAND_Prg_GiB Lifetime_Nand_Writes
    Lifetime_PS3_Exit_Ct Lifetime_PS4_Entry_Ct Lifetime_Rds_Frm_Hst_GB Lifetime_Reads_GiB Lifetime_Write_AmpFctr
    Lifetime_Writes Lifetime_Writes_GiB Lifetime_Wts_Frm_Hst_GB Lifetime_Wts_To_Flsh_GB Workld_Host_Reads_Perc`,
};
const named = Object.values(leftOut).flatMap((names) => names.split(/\s+/));

/** The other names are left out by their topic. */
const topics = {
  use: /read|writ|_rd|rdwr|erase|erease|_pe_|_ec_|w\/e|program_page|_prog_|trim|workl|hours|start_stop|free_space|_gc_|child_pair/i,
  'spare blocks': /spare|rsvd|rsrvd|reserv|_op_|provision|sys_block|cache_block/i,
  'errors that the disk has handled':
    /ecc|retry|recov|repairs|_fail|bit_err|error_bits|error_corr|cluster|scan|refcal|refresh|zone_error|mark_errs/i,
  'the link and the data path':
    /sata|crc|phy|link|e2e|end.to.end|path_prot|error_detect|data_err|timeout|transfer|aligned/i,
  'power and heat': /power|pwr|pfail|plp|shutdown|supercap|energy|temp|therm/i,
  mechanics:
    /spin|seek|head|load|fly|fall|sense|shift|torq|helium|pressure|gauge|throughput|actuator|run_out/i,
  'a state or a constant':
    /mode|capacity|cpcty|firmware|flash_id|polarity|warranty|nand_master|range_record/i,
  unknown: /^(unkn|not_|proprietary)|internal|^spi_test/i,
};

/** The presets of `-v` that stand for a name, by smartctl(8). */
const presets = {
  '197,increasing': 'Total_Pending_Sectors',
  '198,increasing': 'Total_Offl_Uncorrectabl',
  '198,offlinescanuncsectorct': 'Offline_Scan_UNC_SectCt',
};

const installed = () => {
  const text = readFileSync('/usr/share/smartmontools/drivedb.h', 'utf8').replace(/^\s*\/\/.*/gm, '');
  return [...text.matchAll(/-v ((\d+),[^,\s"]+)(?:,([^,\s"]+))?/g)].flatMap(
    ([, preset, id, name = presets[preset]]) => (name ? { id: Number(id), name } : []),
  );
};

test('every name in the drive database is decided, and only once', (t) => {
  const names = new Set(installed().map(({ name }) => name));
  t.true(names.size > 400);
  const hasTopic = (name) => !alarming.test(name) && Object.values(topics).some((topic) => topic.test(name));
  t.deepEqual(
    [...names].filter((name) => !ataRules.has(name) && !named.includes(name) && !hasTopic(name)),
    [],
  );
  t.deepEqual(
    named.filter((name) => ataRules.has(name)),
    [],
  );
});

test('under each name that is judged, a new disk is good and a bad one is failing', (t) => {
  const healthOf = (attribute, [value, raw]) => {
    const table = [{ ...attribute, value, raw: { string: String(raw) } }];
    const report = { smart_status: { passed: true }, ata_smart_attributes: { table } };
    return parseSmart('/dev/sda', JSON.stringify(report)).health;
  };
  for (const [name, attributes] of Map.groupBy(installed(), ({ name }) => name)) {
    if (!ataRules.has(name)) continue;
    const isLeft = ataRules.get(name).measure === 'wear' && !name.includes('Used');
    const [fresh, bad] = isLeft
      ? [
          [100, 100],
          [3, 3],
        ]
      : [
          [100, 0],
          [3, 97],
        ];
    t.true(
      attributes.every((attribute) => healthOf(attribute, fresh) === 'good'),
      name,
    );
    t.true(
      attributes.some((attribute) => healthOf(attribute, bad) === 'failing'),
      name,
    );
  }
});
