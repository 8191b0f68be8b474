/** The changing requests that discard no data: they add, or change settings, access or records that can be made again. */
const names = {
  // What a deleted project or domain owns stays until a purge.
  identity: `
    issueToken revokeToken issueEc2Token issueS3Token createDomain updateDomain deleteDomain createProject
    updateProject deleteProject replaceProjectTags deleteProjectTags addProjectTag deleteProjectTag
    createDomainConfig updateDomainConfig deleteDomainConfig updateDomainConfigGroup deleteDomainConfigGroup
    updateDomainConfigOption deleteDomainConfigOption testLdap enableTotp disableTotp createUser updateUser
    changePassword createGroup updateGroup deleteGroup addGroupUser removeGroupUser createRole updateRole deleteRole
    createImpliedRole deleteImpliedRole createProjectUserGrant deleteProjectUserGrant createDomainUserGrant
    deleteDomainUserGrant createSystemUserGrant deleteSystemUserGrant createProjectGroupGrant deleteProjectGroupGrant
    createDomainGroupGrant deleteDomainGroupGrant createSystemGroupGrant deleteSystemGroupGrant
    createInheritedProjectUserGrant deleteInheritedProjectUserGrant createInheritedDomainUserGrant
    deleteInheritedDomainUserGrant createInheritedProjectGroupGrant deleteInheritedProjectGroupGrant
    createInheritedDomainGroupGrant deleteInheritedDomainGroupGrant createApplicationCredential
    deleteApplicationCredential deleteAccessRule createCredential updateCredential deleteCredential
    createEc2Credential deleteEc2Credential createConsumer updateConsumer deleteConsumer createRequestToken
    createAccessToken authorizeRequestToken deleteAccessToken createIdentityProvider updateIdentityProvider
    deleteIdentityProvider testIdentityProvider createProtocol updateProtocol deleteProtocol createMapping
    updateMapping deleteMapping issueFederatedToken issueLoginUrl issueDeviceCode issueTokenForCode createTrust
    deleteTrust createRegion updateRegion deleteRegion putRegion createService updateService deleteService
    createEndpoint updateEndpoint deleteEndpoint createPolicy updatePolicy deletePolicy createEndpointGroup
    updateEndpointGroup deleteEndpointGroup addEndpointGroup removeEndpointGroup addProjectEndpoint
    removeProjectEndpoint createLimits updateLimit deleteLimit createRegisteredLimits updateRegisteredLimit
    deleteRegisteredLimit postFederation putFederation patchFederation deleteFederation postOauth2 putOauth2
    patchOauth2 deleteOauth2 postEndpointpolicies1 putEndpointpolicies1 patchEndpointpolicies1
    deleteEndpointpolicies1 postEndpointpolicies2 putEndpointpolicies2 patchEndpointpolicies2 deleteEndpointpolicies2`,
  // A confirmed resize drops only the copy from before it, and a rescue disk is scratch space.
  compute: `
    createFlavor deleteFlavor updateFlavor setExtraSpecs setExtraSpec deleteExtraSpec changeFlavorAccess
    createKeyPair deleteKeyPair createServer updateServer actOnServer:os-migrateLive actOnServer:migrate
    actOnServer:confirmResize actOnServer:shoal-convertDisks actOnServer:lock actOnServer:unlock
    actOnServer:os-resetState actOnServer:injectNetworkInfo actOnServer:restore actOnServer:addFixedIp
    actOnServer:removeFixedIp actOnServer:changePassword actOnServer:rescue actOnServer:unrescue actOnServer:suspend
    actOnServer:resume actOnServer:shelveOffload actOnServer:unshelve actOnServer:resize
    actOnServer:trigger_crash_dump actOnServer:createImage actOnServer:shelve actOnServer:os-getRDPConsole
    actOnServer:os-getSPICEConsole actOnServer:os-start actOnServer:os-stop actOnServer:pause actOnServer:unpause
    actOnServer:addFloatingIp actOnServer:removeFloatingIp actOnServer:addSecurityGroup
    actOnServer:removeSecurityGroup actOnServer:os-getConsoleOutput actOnServer:os-getVNCConsole
    actOnServer:shoal-growRootDisk
    actOnServer:os-getSerialConsole actOnServer:resetNetwork replaceMetadata updateMetadata setMetadataItem
    deleteMetadataItem attachInterface detachInterface clearPassword createRemoteConsole abortServerMigration
    completeServerMigration changeServerHardware createSecurityGroup updateSecurityGroup deleteSecurityGroup
    createSecurityGroupRule deleteSecurityGroupRule createFloatingIp deleteFloatingIp updateService deleteService
    updateHost createExternalEvents createAggregate updateAggregate deleteAggregate actOnAggregate cacheImages
    createServerGroup deleteServerGroup replaceImageMetadata updateImageMetadata setImageMetadataItem
    deleteImageMetadataItem updateQuotas resetQuotas updateQuotaClass replaceTags deleteTags addTag deleteTag
    attachVolume updateVolumeAttachment detachVolume createVolume createSnapshot`,
  // The last copy of an image cannot be deleted from its store.
  image: `
    createImage updateImage deactivateImage reactivateImage addTag removeTag uploadImage stageImage addMember
    updateMember removeMember importImage deleteFromStore createTask createNamespace updateNamespace deleteNamespace
    createAssociation deleteAssociation createProperty deleteProperties updateProperty deleteProperty createObject
    deleteObjects updateObject deleteObject createTags deleteTags createTag updateTag deleteTag`,
  // writeVolumeData is the upload of an import.
  volume: `
    createVolume writeVolumeData updateVolume actOnVolume:os-extend actOnVolume:os-retype
    actOnVolume:os-volume_upload_image actOnVolume:os-set_bootable actOnVolume:os-update_readonly_flag
    actOnVolume:os-show_image_metadata actOnVolume:os-set_image_metadata actOnVolume:os-unset_image_metadata
    actOnVolume:os-reserve actOnVolume:os-unreserve actOnVolume:os-attach actOnVolume:os-begin_detaching
    actOnVolume:os-roll_detaching actOnVolume:os-detach actOnVolume:os-force_detach actOnVolume:os-reset_status
    createSnapshot updateSnapshot actOnSnapshot:os-reset_status createBackup updateBackup importBackupRecord
    actOnBackup:os-reset_status createAttachment updateAttachment deleteAttachment actOnAttachment createType
    updateType deleteType actOnType createTypeEncryption createQos setQosKeys unsetQosKeys deleteQos mergeExtraSpecs
    setExtraSpec deleteExtraSpec setDefaultType unsetDefaultType updateQuotas resetQuotas updateQuotaClass
    deleteMessage mergeVolumeMetadata replaceVolumeMetadata setVolumeMetadataItem deleteVolumeMetadataItem
    mergeSnapshotMetadata replaceSnapshotMetadata setSnapshotMetadataItem deleteSnapshotMetadataItem createTransfer
    deleteTransfer acceptTransfer`,
  network: `
    addRouterInterface removeRouterInterface addExtraRoutes removeExtraRoutes createPortForwarding
    updatePortForwarding deletePortForwarding updateQuota resetQuota createRbacPolicy updateRbacPolicy
    deleteRbacPolicy deleteTopology createNetwork updateNetwork deleteNetwork replaceNetworkTags deleteNetworkTags
    addNetworkTag deleteNetworkTag createSubnet updateSubnet deleteSubnet replaceSubnetTags deleteSubnetTags
    addSubnetTag deleteSubnetTag createSubnetpool updateSubnetpool deleteSubnetpool replaceSubnetpoolTags
    deleteSubnetpoolTags addSubnetpoolTag deleteSubnetpoolTag createPort updatePort deletePort replacePortTags
    deletePortTags addPortTag deletePortTag createRouter updateRouter deleteRouter replaceRouterTags deleteRouterTags
    addRouterTag deleteRouterTag createFloatingip updateFloatingip deleteFloatingip replaceFloatingipTags
    deleteFloatingipTags addFloatingipTag deleteFloatingipTag createSecurityGroup updateSecurityGroup
    deleteSecurityGroup replaceSecurityGroupTags deleteSecurityGroupTags addSecurityGroupTag deleteSecurityGroupTag
    createSecurityGroupRule deleteSecurityGroupRule replaceSecurityGroupRuleTags deleteSecurityGroupRuleTags
    addSecurityGroupRuleTag deleteSecurityGroupRuleTag`,
  loadBalancer: `
    replaceMembers updateQuota resetQuota createLoadBalancer updateLoadBalancer deleteLoadBalancer createListener
    updateListener deleteListener createPool updatePool deletePool createMember updateMember deleteMember
    createHealthMonitor updateHealthMonitor deleteHealthMonitor`,
  // Only an empty container can be deleted.
  object: `
    createAccount createContainer updateContainer deleteContainer updateObject`,
  // A rewind keeps the present as a restore point, and a new policy leaves the points that exist.
  cluster: `
    changeHost addHostDisk drainHostDisk offerHostDevice withdrawHostDevice createInvite revokeInvite changeLayout
    startRebalance runRepair runScrub setSetting unsetSetting testAlerts startBackupRuns cancelBackupRuns testStandby
    startHandOver cancelHandOver followSuccessor startRestore forkProject cancelRestore startDrills keepProject
    addBackupTarget pinBackup verifyBackup takeServerPoint lockServerPoint setServerRewindPolicy rewindServer
    takeVolumePoint lockVolumePoint setVolumeRewindPolicy rewindVolume setProjectRewindPolicy setProjectRewindQuota
    exportServer getServerPointFile getVolumePointFile getBackupFile stopCluster resetAdminPassword createCloudsYaml
    createAdminToken addCaCopy rotateKeys endKeyOverlap startUpgrade undoUpgrade startReboot cancelReboot setUnlock
    exportVolume endExport`,
};

export const keepingRoutes = Object.entries(names).flatMap(([api, text]) =>
  text
    .trim()
    .split(/\s+/)
    .map((name) => `${api}.${name}`),
);
