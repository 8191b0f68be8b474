Remove-ExportCheckpoint (Get-OwnVM)
